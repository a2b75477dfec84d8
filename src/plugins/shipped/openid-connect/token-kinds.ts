// Distinguishes access tokens from an issuer's other tokens, which have the same signature and often the same
// audience (RFC 8725, 3.12). The patterns are allowlists, so any new kind of token that an issuer introduces
// is rejected.
import type { JsonObject } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import { claimText } from '../../kit/auth/claims.ts'
import type { Token } from '../../kit/auth/token.ts'

/** `application/` is optional (RFC 7515, 4.1.9). These types specify a format, not a kind of token. */
const plainType = /^(?:application\/)?(?:jwt|jws|jose)$/i
const atJwtType = /^(?:application\/)?at\+jwt$/i
const accessType =
  /^(?:bearer|(?:application\/)?at\+jwt|(?:urn:ietf:params:oauth:token-type:)?access(?:[_-]?token)?)$/i
const idType = /^(?:application\/)?id(?:[_-]?token)?(?:\+jwt)?$/i

/** The claims that hold the client id, as used by RFC 9068, OpenID Connect, Okta and Entra ID. */
export const clientClaims = ['client_id', 'azp', 'cid', 'appid']
/** Results of introspection can have `username` in place of `sub`. */
const callerClaims = ['sub', ...clientClaims, 'username']

const wrongTypeReason = 'it is not of the access token type'

/** Returns why a JWT is neither an access token nor an ID token. */
export function validateSigned({ header, claims }: Token): string | undefined {
  const isKnown = typesOf(claims, header).every((type) => accessType.test(type) || idType.test(type))
  return isKnown ? validateBearer(claims) : wrongTypeReason
}

/**
 * Issuers report refresh tokens as active too. If the result has no type, only an audience distinguishes an
 * access token from a refresh token.
 */
export function validateIntrospected(claims: JsonObject): string | undefined {
  const types = typesOf(claims)
  if (!types.every((type) => accessType.test(type))) return wrongTypeReason
  if (types.length === 0 && claims.aud === undefined)
    return 'the issuer specifies neither its type nor its audience'
  return types.length === 0 && looksLikeIdToken(claims) ? 'it is an ID token' : validateBearer(claims)
}

/** An ID token proves a sign-in to one client and grants no access; a logout even puts it into a URL. */
export function isIdToken(token: Token, clientId?: string): boolean {
  const kind = kindOf(token)
  return (
    kind === 'id' || (kind === 'sign-in' && clientId !== undefined && hasAudience(token.claims, [clientId]))
  )
}

/** A refreshed ID token has no nonce, but still describes the sign-in (OpenID Connect Core, 12.2). */
const signInClaims = ['auth_time', 'sid', 'acr', 'amr']
/** No ID token has one of these. */
const accessClaims = ['scope', 'scp', 'client_id', 'cid', 'appid', 'azpacr']

const kindOf = memoize((token: Token): 'id' | 'sign-in' | 'access' => {
  const { header, claims } = token
  const types = typesOf(claims, header)
  if (types.some((type) => idType.test(type))) return 'id'
  if (isAtJwt(token) || claims.typ === 'Bearer') return 'access'
  if (looksLikeIdToken(claims)) return 'id'
  const has = (claim: string) => claims[claim] !== undefined
  return types.length === 0 && signInClaims.some(has) && !accessClaims.some(has) ? 'sign-in' : 'access'
})

export function isAtJwt({ header: { typ } }: Token): boolean {
  return typeof typ === 'string' && atJwtType.test(typ)
}

export function hasAudience({ aud }: JsonObject, allowed: readonly string[] | null): boolean {
  return allowed?.some((one) => [aud].flat().includes(one)) ?? false
}

/** Returns the subject, or else the client. */
export function callerNameOf(claims: JsonObject): string | undefined {
  return callerClaims.map((claim) => claimText(claims[claim])).find(Boolean)
}

function validateBearer(claims: JsonObject): string | undefined {
  if (claims.events !== undefined) return 'it reports an event, such as a logout'
  if (claims.cnf !== undefined) return 'it is bound to a key or a certificate'
  // Keycloak signs its authorization response for anybody who requests it (JARM), even if that response is an
  // error.
  return callerNameOf(claims) === undefined ? 'it specifies neither a subject nor a client' : undefined
}

/** Keycloak puts the kind in the claim `typ`, Cognito in `token_use`, and ForgeRock in `tokenName`. */
function typesOf({ typ, token_use, token_type, tokenName }: JsonObject, header: JsonObject = {}): string[] {
  return [header.typ, typ, token_use, token_type, tokenName]
    .filter((type) => type !== undefined && type !== null)
    .map((type) => (typeof type === 'string' ? type : JSON.stringify(type)))
    .filter((type) => !plainType.test(type))
}

/** Some issuers copy the nonce into access tokens, but these have a scope. */
function looksLikeIdToken({ nonce, at_hash, c_hash, s_hash, scope, scp }: JsonObject): boolean {
  return (nonce ?? at_hash ?? c_hash ?? s_hash) !== undefined && (scope ?? scp) === undefined
}
