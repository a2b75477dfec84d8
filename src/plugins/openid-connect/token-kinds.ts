// Tells access tokens from the other tokens of an issuer, which have the same signature and often the same audience.
import type { JsonObject } from '../../base/json.ts'

/** A logout token has `events`, a token with `cnf` needs a proof of its holder, and Keycloak names its kinds in `typ`. */
export function isForBearers({ events, cnf, typ }: JsonObject): boolean {
  return events === undefined && cnf === undefined && typ !== 'Refresh' && typ !== 'Offline'
}

/** Issuers call refresh tokens active too. If they name no type, only an audience tells an access token from these. */
export function isAccessToken(claims: JsonObject): boolean {
  const { token_type, token_use, typ, aud } = claims
  const types = [token_type, token_use, typ].filter((type) => type !== undefined)
  return types.length === 0
    ? aud !== undefined && !isIdToken(claims)
    : types.every((type) => /^(?:bearer|access(?:_token)?)$/i.test(String(type)))
}

/**
 * An ID token proves a sign-in to one client and grants no access; a logout even puts it into a URL. Keycloak and Cognito name
 * the kind. Some issuers copy the nonce into access tokens, but these have a scope.
 */
export function isIdToken({ typ, token_use, nonce, at_hash, scope, scp }: JsonObject): boolean {
  if (typ === 'ID' || token_use === 'id') return true
  return typ !== 'Bearer' && (nonce ?? at_hash) !== undefined && (scope ?? scp) === undefined
}
