// Authenticates a consumer by the HMAC signature of a recent request.
import { stringsIn } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { described, flag, list, notForConsumers, record, text } from '../../../model/fields.ts'
import { tableOf } from '../../../model/stored.ts'
import { andThen } from '../../api/plugin.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { Authenticator, authenticationFields, unauthorized } from '../../kit/auth/authenticator.ts'
import { hideCredentials } from '../../kit/auth/authorization.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { checkBody } from './body-digest.ts'
import { hmacauthCredentials } from './hmacauth-credentials.ts'
import { algorithmNames, isSignature } from './signature.ts'
import { type SignatureRules, SignatureVerifier } from './signature-verifier.ts'

const defaultSkewSeconds = 300

export const hmacAuth = defineShippedPlugin({
  name: 'hmac-auth',
  about: {
    group: 'Authenticate callers',
    purpose: 'Verifies that a consumer has signed the request.',
    usualFields: ['algorithms', 'enforce_headers', 'validate_request_body'],
  },
  priority: 1030,
  traits: {
    role: 'identifies',
    describeStricterCheck({ enforce_headers, validate_request_body }) {
      const enforced = stringsIn(enforce_headers).map((name) => name.replace(/^x-/, ''))
      const needed = validate_request_body ? ['date', 'digest'] : ['date']
      const missing = needed.filter((name) => !enforced.includes(name)).join(' and ')
      return missing ? `signatures must cover ${missing}: check that your clients sign ${missing}` : undefined
    },
    plainFields: ['anonymous', 'realm', 'enforce_headers'],
    spareElements: {
      'config.algorithms': {
        isSpare: (name, list) => name === 'hmac-sha224' && list.some((other) => other !== name),
        effect: 'Troop rejects signatures with',
      },
    },
  },
  foresees: true,
  authenticates: 'signature',
  gatewayEntities: [hmacauthCredentials],
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record({
        ...authenticationFields,
        clock_skew: described(
          { type: 'number', default: defaultSkewSeconds, gt: 0 },
          "The maximum difference between `X-Date` or `Date` and the node's clock, in seconds.",
        ),
        enforce_headers: described(
          list(text(), { default: [] }),
          'The headers that every signature must cover besides a date, such as `request-line`.',
        ),
        algorithms: described(
          list(text({ one_of: algorithmNames }), { default: algorithmNames }),
          'The signing algorithms that clients can use.',
        ),
        validate_request_body: described(
          flag(false),
          'Requires the signature of a request with a body to cover a `Digest` header.',
        ),
      }),
    },
  },
  open(host) {
    const authenticator = new Authenticator({
      ...host,
      scheme: 'hmac',
      identifier: 'username',
      table: tableOf(hmacauthCredentials),
    })
    const signatures = new SignatureVerifier(host.clock, tableOf(hmacauthCredentials), true)
    return {
      access(request, config, tools) {
        const rules = rulesOf(config)
        const find = () => andThen(signatures.find(request, rules, tools), (found) => found ?? unauthorized)
        const hide = () => hideCredentials(request, rules.isHidden)
        return authenticator.authenticate(request, config, tools, find, hide)
      },
    }
  },
})

interface SignatureConfig {
  readonly clock_skew: number | null
  readonly enforce_headers: readonly string[] | null
  readonly algorithms: readonly string[] | null
  readonly hide_credentials: boolean
  readonly validate_request_body: boolean
}

const rulesOf = memoize((config: SignatureConfig): SignatureRules => {
  const { clock_skew, enforce_headers: enforced, hide_credentials: isHidden } = config
  const algorithms: readonly string[] = config.algorithms ?? algorithmNames
  return {
    skewSeconds: clock_skew ?? defaultSkewSeconds,
    // A header of another scheme may be for the service, which anonymous callers reach.
    isHidden: isHidden && isSignature,
    accepts: ({ algorithm = '', headers }) =>
      algorithms.includes(algorithm) && (enforced ?? []).every((name) => headers.includes(name)),
    checkBody: (request, signed) => checkBody(request, signed, config.validate_request_body),
  }
})
