// Authenticates a consumer by a signed JSON Web Token.
import type { Clock } from '../../base/clock.ts'
import type { JsonObject } from '../../base/json.ts'
import { lookupBy } from '../../model/tables/define.ts'
import { andThen, Refusal } from '../../plugins/api/plugin.ts'
import type { PluginRequest } from '../../plugins/api/request.ts'
import { defineShippedPlugin } from '../../plugins/api/shipped.ts'
import { bearerTokens } from '../../plugins/kit/auth/bearer.ts'
import { identifyOwner } from '../../plugins/kit/auth/identity.ts'
import { BadToken, type Token } from '../../plugins/kit/auth/token.ts'
import { TokenCache } from '../../plugins/kit/auth/token-cache.ts'
import { validateTimeClaims } from '../../plugins/kit/auth/token-times.ts'
import { queryValues } from '../../plugins/kit/query.ts'
import { verifierOf } from '../../plugins/shipped/jwt/verifiers.ts'
import { challengeOf, unauthorized } from './challenge.ts'
import { consumerTable } from './consumer-table.ts'
import { jwtSecret, kong08Algorithms } from './jwt-credential.ts'
import { splitAtWhitespace } from './word-list.ts'

export const jwt = defineShippedPlugin({
  name: 'jwt',
  priority: 1000,
  traits: { plainFields: ['uri_param_names', 'key_claim_name'] },
  foresees: true,
  authenticates: 'token',
  perConsumer: false,
  config: {
    uri_param_names: {
      type: 'array',
      default: () => ['jwt'],
      check: splitAtWhitespace,
      help: 'query parameters that can hold the token, in order of preference',
    },
    key_claim_name: {
      type: 'string',
      default: 'iss',
      help: 'claim that holds the `key` of the credential',
    },
    secret_is_base64: {
      type: 'boolean',
      default: false,
      help: 'decode secrets from base64 before use',
    },
    claims_to_verify: {
      type: 'array',
      enum: ['exp', 'nbf'],
      help: 'time claims to verify; a token that is missing one of them is rejected',
    },
  },
  entities: [jwtSecret],
  migrations: {
    '0001_secrets': consumerTable(
      'jwt_secrets',
      `key text not null constraint jwt_secrets_key_key unique,
      secret text not null constraint jwt_secrets_secret_key unique,
      algorithm text not null default 'HS256',
      rsa_public_key text`,
    ),
  },
  open({ clock, cacheShare }) {
    const tokens = new TokenCache({ algorithms: kong08Algorithms, isAnyType: false }, cacheShare)
    return {
      access(request, config, { catalog }) {
        const token = readToken(tokenOf(request, config), tokens)
        const claim = config.key_claim_name as string
        const key = Object.hasOwn(token.claims, claim) ? token.claims[claim] : undefined
        if (typeof key !== 'string') throw unauthorized(`No mandatory '${claim}' in claims`, challenge)
        return andThen(catalog.one(jwtSecret, byKey, key), (credential) => {
          if (!credential) throw new Refusal(403, `No credentials found for given '${claim}'`)
          if (credential.algorithm !== token.algorithm) throw new Refusal(403, 'Invalid algorithm')
          const verify = verifierOf(credential, config.secret_is_base64 === true)
          if (!tokens.isSigned(token, verify)) throw new Refusal(403, 'Invalid signature')
          checkTimes(token, config, clock)
          const consumerMissing = () => new Refusal(403, `Could not find consumer for '${claim}=${key}'`)
          return identifyOwner(request, credential, catalog, consumerMissing)
        })
      },
    }
  },
})

const byKey = lookupBy(jwtSecret, 'key')
const challenge = challengeOf('Bearer')

/**
 * Returns the token of the first query parameter that has one, else of the header.
 * @throws {Refusal} if there is no token, or more than one
 */
function tokenOf(request: PluginRequest, config: JsonObject): string {
  const names = request.query === undefined ? [] : ((config.uri_param_names ?? []) as readonly string[])
  const parameters = names.map((name) => queryValues(request.query, name).filter((value) => value))
  const [token, ...others] = parameters.find(({ length }) => length > 0) ?? bearerTokens(request)
  if (token === undefined) throw unauthorized('Unauthorized', challenge)
  if (others.length > 0) throw unauthorized('Bad token; given more than once', challenge)
  return token
}

/** @throws {Refusal} 401 for an invalid token */
function readToken(text: string, tokens: TokenCache): ReturnType<TokenCache['read']> {
  try {
    return tokens.read(text)
  } catch (error) {
    if (error instanceof BadToken) throw unauthorized(`Bad token; ${error.message}`, challenge)
    throw error
  }
}

/** @throws {Refusal} 403 with the error of each claim */
function checkTimes({ claims }: Token, { claims_to_verify }: JsonObject, clock: Clock): void {
  const errors = validateTimeClaims(
    claims,
    (claims_to_verify ?? []) as readonly ('exp' | 'nbf')[],
    clock.now(),
  )
  if (errors) throw new Refusal(403, errors)
}
