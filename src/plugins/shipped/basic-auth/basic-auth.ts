// Authenticates a consumer by user name and password.

import { whileMemberIs } from '../../../model/edition-defaults.ts'
import { described, notForConsumers, record, required, text } from '../../../model/fields.ts'
import { tableOf } from '../../../model/stored.ts'
import { hashDigest } from '../../../model/tables/password-hash.ts'
import { andThen } from '../../api/plugin.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { Authenticator, authenticationFields, unauthorized } from '../../kit/auth/authenticator.ts'
import { findCredential, hideCredentials } from '../../kit/auth/authorization.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { basicauthCredentials } from './basicauth-credentials.ts'
import { findLogin } from './login.ts'
import { PasswordVerifier } from './password-verifier.ts'

export const basicAuth = defineShippedPlugin({
  name: 'basic-auth',
  about: { group: 'Authenticate callers', purpose: 'Authenticates consumers with a username and password.' },
  priority: 1100,
  traits: {
    role: 'identifies',
    plainFields: ['anonymous', 'realm'],
    harmlessValues: { 'config.brute_force_protection': whileMemberIs('strategy', 'off') },
  },
  foresees: true,
  authenticates: 'password',
  gatewayEntities: [basicauthCredentials],
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record({
        ...authenticationFields,
        realm: described(
          text({ ...required, default: 'service' }),
          'The realm in the `WWW-Authenticate` header when a request is rejected. Browsers may show it in the password prompt.',
        ),
      }),
    },
  },
  open(host) {
    const authenticator = new Authenticator({
      ...host,
      scheme: 'Basic',
      identifier: 'username',
      table: tableOf(basicauthCredentials),
    })
    const logins = { entity: tableOf(basicauthCredentials), owner: 'consumer' }
    const passwords = new PasswordVerifier(host, {
      ...logins,
      // Hash the SHA-1 digest instead of the password, so that configuration files with that digest still
      // match the row.
      rehash: (_, digest) => hashDigest(digest, host.random),
    })
    const readOnly = new PasswordVerifier(host, logins)
    return {
      access(request, config, tools) {
        const isHidden = config.hide_credentials && mayBeLogin
        const verifier = tools.explain ? readOnly : passwords
        const find = () => {
          const found = findCredential(request, isHidden, (value) =>
            findLogin(value, tools.catalog, verifier),
          )
          return andThen(found, (credential) => credential ?? unauthorized)
        }
        const hide = () => hideCredentials(request, isHidden)
        return authenticator.authenticate(request, config, tools, find, hide)
      },
      stop: () => passwords.stop(),
    }
  },
})

/** A header with another scheme is meant for a later plugin, or for the service. */
function mayBeLogin(value: string): boolean {
  return /basic/i.test(value.replace(/^\s*(?:bearer\s+\S+|hmac\s.*)/i, ''))
}
