// Authenticates a consumer by user name and password (RFC 7617).

import { findCredential } from '../../plugins/authorization.ts'
import { findLogin } from '../../plugins/basic-auth/login.ts'
import { PasswordVerifier } from '../../plugins/basic-auth/password-verifier.ts'
import { challengeOf, unauthorized } from '../../plugins/challenge.ts'
import { consumerTable } from '../../plugins/consumer-table.ts'
import { hideCredentialsField } from '../../plugins/credentials.ts'
import { identifyOwner } from '../../plugins/identity.ts'
import { andThen, definePlugin, Refusal } from '../../plugins/plugin.ts'
import { hashPassword } from '../../tables/password-hash.ts'
import { basicauthCredential } from './basic-auth-credential.ts'

export const basicAuth = definePlugin({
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
          if (!credential) throw invalid()
          return identifyOwner(request, credential, catalog, invalid)
        })
      },
      stop: () => passwords.stop(),
    }
  },
})

function invalid(): Refusal {
  return new Refusal(403, 'Invalid authentication credentials')
}
