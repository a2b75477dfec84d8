// Authenticates a consumer by user name and password (RFC 7617).

import { hashPassword } from '../../model/tables/password-hash.ts'
import { andThen, Refusal } from '../../plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { findCredential } from '../../plugins/kit/auth/authorization.ts'
import { identifyOwner } from '../../plugins/kit/auth/identity.ts'
import { findLogin } from '../../plugins/shipped/basic-auth/login.ts'
import { PasswordVerifier } from '../../plugins/shipped/basic-auth/password-verifier.ts'
import { basicauthCredential } from './basic-auth-credential.ts'
import { challengeOf, unauthorized } from './challenge.ts'
import { consumerTable } from './consumer-table.ts'
import { hideCredentialsField } from './shared-fields.ts'

export const basicAuth = defineShippedPlugin({
  name: 'basic-auth',
  priority: 1000,
  authenticates: 'password',
  perConsumer: false,
  config: {
    hide_credentials: hideCredentialsField,
  },
  entities: [basicauthCredential],
  migrations: {
    '0001_credentials': consumerTable(
      'basicauth_credentials',
      'username text not null constraint basicauth_credentials_username_key unique, password text',
    ),
  },
  open(host) {
    const passwords = new PasswordVerifier(host, {
      entity: basicauthCredential,
      owner: 'consumer_id',
      rehash: (password) => hashPassword(password, host.random),
    })
    return {
      access(request, config, { catalog }) {
        const found = findCredential(request, config.hide_credentials === true, (value) =>
          andThen(findLogin(value, catalog, passwords), (login) => login || null),
        )
        if (found === undefined) throw unauthorized('Unauthorized', challengeOf('Basic'))
        return andThen(found, (credential) => {
          if (!credential) throw invalidCredentials()
          return identifyOwner(request, credential, catalog, invalidCredentials)
        })
      },
      stop: () => passwords.stop(),
    }
  },
})

function invalidCredentials(): Refusal {
  return new Refusal(403, 'Invalid authentication credentials')
}
