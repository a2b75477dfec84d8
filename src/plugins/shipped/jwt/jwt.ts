// Authenticates a consumer by a signed JSON Web Token in a header, the query string or a cookie.

import { type Json, type JsonObject, type Row, stringsIn } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { Fault } from '../../../model/fault.ts'
import {
  added,
  described,
  flag,
  notForConsumers,
  number,
  record,
  set,
  text,
  when,
} from '../../../model/fields.ts'
import { hasExpired, tableOf } from '../../../model/stored.ts'
import { lookupBy } from '../../../model/tables/define.ts'
import type { InternalRequest } from '../../api/internal-request.ts'
import { type AccessTools, andThen } from '../../api/plugin.ts'
import { skipsAsPreflight } from '../../api/preflight.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import { Authenticator, authenticationFields, Denial, runOnPreflight } from '../../kit/auth/authenticator.ts'
import {
  type ClaimHeaderConfig,
  claimHeaderFields,
  claimHeadersOf,
  claimValuesOf,
  noteVerifiedClaims,
  removeSpoofedHeaders,
  restoreClaimHeaders,
  sessionClaims,
  validateClaimHeaders,
} from '../../kit/auth/claim-headers.ts'
import { endSessionAt } from '../../kit/auth/login-limit.ts'
import { BadToken, type Token } from '../../kit/auth/token.ts'
import { algorithmNames, unusable } from '../../kit/auth/token-algorithms.ts'
import { TokenCache } from '../../kit/auth/token-cache.ts'
import { isTime, validateTimeClaims } from '../../kit/auth/token-times.ts'
import { forHttp } from '../../kit/schema-fields.ts'
import { jwtSecrets } from './jwt-secrets.ts'
import { findToken, type TokenLocations } from './token-locations.ts'
import { verifierOf } from './verifiers.ts'

const { anonymous, realm } = authenticationFields
const yearSeconds = 31_536_000

export const jwt = defineShippedPlugin({
  name: 'jwt',
  about: {
    group: 'Authenticate callers',
    purpose: "Verifies a JSON Web Token with a consumer's secret or public key.",
    usualFields: ['key_claim_name', 'claims_to_verify', 'header_names'],
  },
  priority: 1450,
  traits: {
    role: 'identifies',
    describeStricterCheck: ({ claims_to_verify }) =>
      stringsIn(claims_to_verify).includes('exp')
        ? undefined
        : 'expired tokens are rejected: issue tokens without exp if they should not expire',
    credentialNames: ({ header_names, uri_param_names }) =>
      [header_names ?? [], uri_param_names ?? [], 'cookie'].flat() as string[],
    plainFields: [
      'anonymous',
      'realm',
      'uri_param_names',
      'cookie_names',
      'header_names',
      'key_claim_name',
      ...Object.keys(claimHeaderFields),
    ],
  },
  foresees: true,
  authenticates: 'token',
  gatewayEntities: [jwtSecrets],
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record(
        {
          anonymous,
          realm,
          uri_param_names: described(
            set(text(), { default: ['jwt'] }),
            'The query parameters that can hold the token.',
          ),
          cookie_names: described(set(text(), { default: [] }), 'The cookies that can hold the token.'),
          header_names: described(
            set(text(), { default: ['authorization'] }),
            'The headers that can hold the token, after `Bearer`.',
          ),
          key_claim_name: described(
            text({ default: 'iss' }),
            "The claim that holds the credential's `key`. Troop also looks for it in the token's header.",
          ),
          secret_is_base64: described(
            flag(false),
            'Decodes credential secrets from base64 before using them.',
          ),
          claims_to_verify: described(
            set(text({ one_of: ['exp', 'nbf'] })),
            'The time claims that a token must have: `exp` (expiration) and `nbf` (not before). A claim that a token has is always checked.',
          ),
          run_on_preflight: runOnPreflight,
          maximum_expiration: described(
            number(0, yearSeconds, { default: 0 }),
            'Rejects tokens that expire more than this many seconds from now. Requires `exp` in `claims_to_verify`. 0 means no limit.',
          ),
          upstream_headers_claims: added(claimHeaderFields.upstream_headers_claims),
          upstream_headers_names: added(claimHeaderFields.upstream_headers_names),
        },
        {
          check(config: Json) {
            const error = validateClaimHeaders(config as ClaimHeaderConfig)
            return error === undefined ? undefined : new Fault('plugin', error)
          },
        },
      ),
    },
    entity_checks: [
      when('config.maximum_expiration', { gt: 0 }, 'config.claims_to_verify', { contains: 'exp' }),
    ],
  },
  open(host) {
    const authenticator = new Authenticator({
      ...host,
      scheme: 'Bearer',
      identifier: 'key',
      table: credentials,
    })
    const tokens = new TokenCache(
      { algorithms: algorithmNames, isAnyType: true, allowsLatin1: true },
      host.cacheShare,
    )

    /** Returns the credential of a valid token. */
    const findCredential = (
      request: InternalRequest,
      config: TokenConfig,
      { catalog, vaults }: AccessTools,
      isWanted?: (credential: Row) => boolean,
    ) => {
      const token = readToken(request, config, tokens)
      if (token instanceof Denial) return token
      const claim = config.key_claim_name ?? 'iss'
      const key = memberOf(token.claims, claim) ?? memberOf(token.header, claim)
      if (key === undefined) return invalid(`No mandatory '${claim}' in claims`)
      if (typeof key !== 'string' || key === '') return invalid(`Invalid '${claim}' in claims`)
      return andThen(catalog.one(credentials, byKey, key), (credential): Row | Denial => {
        if (!credential) return invalid(`No credentials found for given '${claim}'`)
        if (isWanted?.(credential) === false) return invalid('Invalid consumer')
        if (credential.algorithm !== token.algorithm) return invalid('Invalid algorithm', credential)
        const verify = verifierOf(credential, config.secret_is_base64, vaults)
        if (verify === unusable) return invalid('Invalid key/secret', credential)
        if (!tokens.isSigned(token, verify)) return invalid('Invalid signature', credential)
        const errors = validateClaims(token, config, host.clock.now())
        if (errors) return untimely(errors, credential)
        request.callerToken = token.text
        request.verifiedJwt = token.text
        endSessionAt(request, token.claims.exp)
        if (config.upstream_headers_names) passClaims(request, config, token.claims)
        return credential
      })
    }

    /** A valid token of the session's consumer takes precedence over the claims of the login. */
    const continueSession = (request: InternalRequest, config: TokenConfig, tools: AccessTools) => {
      const isWanted = (credential: Row) =>
        credential.consumer === request.consumer?.id && !hasExpired(credential, host.clock.now())
      return andThen(findCredential(request, config, tools, isWanted), (found) =>
        found instanceof Denial ? restoreClaimHeaders(request, config, claimSource) : undefined,
      )
    }

    return {
      access(request, config, tools) {
        if (config.upstream_headers_names)
          removeSpoofedHeaders(request.headers, config.upstream_headers_names)
        if (!config.run_on_preflight && skipsAsPreflight(request)) return undefined
        if (config.upstream_headers_names && config.anonymous !== null && sessionClaims.get(request))
          return continueSession(request, config, tools)
        return authenticator.authenticate(request, config, tools, () =>
          findCredential(request, config, tools),
        )
      },
    }
  },
})

const credentials = tableOf(jwtSecrets)
const byKey = lookupBy(credentials, 'key')

/** Every consumer's tokens are valid on every route with this plugin. */
const claimSource = 'jwt'

function passClaims(request: InternalRequest, config: ClaimHeaderConfig, claims: JsonObject): void {
  const { values, headers } = forwardedClaimsOf(config)(claims)
  noteVerifiedClaims(request, claimSource, values)
  for (const [name, value] of headers) request.headers.set(name, value)
}

const forwardedClaimsOf = memoize((config: ClaimHeaderConfig) =>
  memoize((claims: JsonObject) => {
    const values = claimValuesOf(config, claims)
    return { values, headers: claimHeadersOf(config, values) }
  }),
)

interface TokenConfig extends JsonObject, ClaimHeaderConfig, TokenLocations {
  readonly key_claim_name: string | null
  readonly secret_is_base64: boolean
  readonly claims_to_verify: readonly ('exp' | 'nbf')[] | null
  readonly maximum_expiration: number | null
}

const invalidToken = 'error="invalid_token"'

function invalid(message: string, credential?: Row): Denial {
  return new Denial(
    { message },
    { parameter: invalidToken, claimed: credential && { credential, isProven: false } },
  )
}

function untimely(errors: JsonObject, credential: Row): Denial {
  const errorText = Object.entries(errors)
    .map(([claim, error]) => `${claim}: ${error}`)
    .join(', ')
  return new Denial(errors, { parameter: invalidToken, errorText, claimed: { credential, isProven: true } })
}

function readToken(
  request: InternalRequest,
  config: TokenConfig,
  tokens: TokenCache,
): ReturnType<TokenCache['read']> | Denial {
  const token = findToken(request, config)
  if (token === undefined) return new Denial({ message: 'Unauthorized' })
  if (token === null) return invalid('Multiple tokens provided')
  try {
    return tokens.read(token)
  } catch (error) {
    if (!(error instanceof BadToken)) throw error
    return invalid(`Bad token; ${kongReasons[error.message] ?? 'invalid JSON'}`)
  }
}

/** Kong's messages for the reasons of `BadToken`. */
const kongReasons: Readonly<Record<string, string>> = {
  'invalid alg': 'invalid alg',
  'signature is not base64url': 'invalid signature',
}

function memberOf(object: JsonObject, name: string): Json | undefined {
  return Object.hasOwn(object, name) ? (object[name] ?? undefined) : undefined
}

function validateClaims({ claims }: Token, config: TokenConfig, nowMs: number): JsonObject | undefined {
  const errors = validateTimeClaims(claims, config.claims_to_verify ?? [], nowMs)
  const maxSeconds = config.maximum_expiration ?? 0
  if (errors || maxSeconds === 0) return errors
  const expiresInTime = isTime(claims.exp) && claims.exp - nowMs / 1000 <= maxSeconds
  return expiresInTime ? undefined : { exp: 'exceeds maximum allowed expiration' }
}
