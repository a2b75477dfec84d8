// Authenticates a consumer by the HMAC signature of a recent request.

import { andThen, Refusal } from '../../plugins/api/plugin.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { Denial } from '../../plugins/kit/auth/authenticator.ts'
import { identifyOwner } from '../../plugins/kit/auth/identity.ts'
import { SignatureVerifier, unverifiable } from '../../plugins/shipped/hmac-auth/signature-verifier.ts'
import { challengeOf, unauthorized } from './challenge.ts'
import { consumerTable } from './consumer-table.ts'
import { hmacauthCredential } from './hmac-auth-credential.ts'
import { hideCredentialsField } from './shared-fields.ts'

export const hmacAuth = defineShippedPlugin({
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
      help: "maximum difference between the request's date and the node's clock, in seconds",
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
          if (found instanceof Denial) throw new Refusal(403, found.body)
          return identifyOwner(request, found, tools.catalog, () => new Refusal(403, unverifiable))
        })
      },
    }
  },
})
