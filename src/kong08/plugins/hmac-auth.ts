// Authenticates a consumer by the HMAC signature of a recent request.
import { challengeOf, unauthorized } from '../../plugins/challenge.ts'
import { consumerTable } from '../../plugins/consumer-table.ts'
import { hideCredentialsField } from '../../plugins/credentials.ts'
import { SignatureVerifier, unverifiable } from '../../plugins/hmac-auth/signature-verifier.ts'
import { identifyOwner } from '../../plugins/identity.ts'
import { andThen, definePlugin, Refusal } from '../../plugins/plugin.ts'
import { hmacauthCredential } from './hmac-auth-credential.ts'

export const hmacAuth = definePlugin({
  name: 'hmac-auth',
  priority: 999,
  foresees: true,
  authenticates: 'signature',
  perConsumer: false,
  config: {
    hide_credentials: hideCredentialsField,
    clock_skew: {
      type: 'number',
      default: 300,
      check: (value) => (Number(value) < 0 ? { error: 'Clock Skew should be positive' } : undefined),
      help: 'largest difference between the date of a request and the clock of the node, in seconds',
    },
  },
  entities: [hmacauthCredential],
  migrations: {
    '0001_credentials': consumerTable(
      'hmacauth_credentials',
      'username text not null constraint hmacauth_credentials_username_key unique, secret text',
    ),
  },
  open({ clock }) {
    const signatures = new SignatureVerifier(clock, hmacauthCredential, false)
    return {
      access(request, config, tools) {
        const rules = {
          skewSeconds: Number(config.clock_skew),
          isHidden: config.hide_credentials === true,
        }
        return andThen(signatures.find(request, rules, tools), (found) => {
          if (found === undefined) throw unauthorized('Unauthorized', challengeOf('hmac'))
          if (typeof found === 'string') throw new Refusal(403, found)
          return identifyOwner(request, found, tools.catalog, () => new Refusal(403, unverifiable))
        })
      },
    }
  },
})
