// The common settings to which both plugins in this directory (openid-connect and oidc) convert their
// configurations.
import type { JsonObject } from '../../../base/json.ts'
import { skipsAsPreflight } from '../../api/preflight.ts'
import type { PluginRequest } from '../../api/request.ts'
import type { Token } from '../../kit/auth/token.ts'
import type { Caller } from '../../kit/openid/issuer-client.ts'
import { clientIdOf, type IssuerSettings } from '../../kit/openid/issuer-settings.ts'
import type { OpenidConfig } from './openid-fields.ts'
import { clientClaims, hasAudience, isIdToken } from './token-kinds.ts'

export type UpstreamHeader = readonly [name: string, valueFor: (caller: Caller) => string | undefined]

export interface Settings extends OpenidConfig, Pick<IssuerSettings, 'isUserInfoOptional'> {
  readonly realm: string | null
  /** The headers with tokens or the user info. */
  readonly headers: readonly UpstreamHeader[]
  /** True for a request that passes without authentication. */
  readonly skips: (request: PluginRequest) => boolean
  /**
   * Returns the reason why a token must not be accepted on its signature, or undefined. Only this function
   * rejects ID tokens.
   */
  readonly mismatchOf: (token: Token) => string | undefined
  /** Returns why the claims of a bearer token are not meant for this gateway, or undefined. */
  readonly validateAudience: (claims: JsonObject) => string | undefined
  readonly isLogout: (method: string, path: string) => boolean
  /**
   * True for the `oidc` plugin, which is compatible with the community plugin's redirect URIs, claims and
   * credential.
   */
  readonly isCommunity?: true
  /** Where a browser goes after a logout, instead of the issuer's logout page. */
  readonly logoutPage?: { readonly url: string; readonly getsIdToken: boolean } | undefined
}

/** Each has a field that ends in `_claim`, and one that ends in `_required`. */
export const requirements = ['audience', 'scopes', 'roles', 'groups'] as const

export function settingsOf(config: OpenidConfig): Settings {
  const { logout_uri_suffix: suffix, logout_methods } = config
  const clientId = clientIdOf(config)
  return {
    ...config,
    search_user_info: config.search_user_info || config.upstream_user_info_header !== null,
    realm: null,
    headers: headersOf(config),
    skips: (request) => !config.run_on_preflight && skipsAsPreflight(request),
    mismatchOf: (token) =>
      isIdToken(token, clientId) && !hasAudience(token.claims, config.id_token_audiences)
        ? 'it is an ID token, and its audience is not in id_token_audiences'
        : undefined,
    validateAudience: requiresAudience(config)
      ? () => undefined
      : audienceCheck(clientId === undefined ? [] : [clientId], 'audience_required'),
    isLogout: (method, path) =>
      suffix !== null && path.endsWith(suffix) && logout_methods.some((one) => one === method),
  }
}

const sourceClaims = [...clientClaims, 'iss']

/**
 * True if a `_required` field decides which applications' tokens are accepted. Requiring `iss` accepts them
 * all.
 */
export function requiresAudience(config: OpenidConfig): boolean {
  return requirements.some(
    (kind) =>
      config[`${kind}_required`]?.length &&
      ['aud', ...sourceClaims].includes(config[`${kind}_claim`].join('.')),
  )
}

/**
 * An issuer signs the tokens of all its applications with the same keys (RFC 9068, 4; RFC 8725, 3.9).
 * @param field  the field that accepts other names
 */
export function audienceCheck(names: readonly string[], field: string): Settings['validateAudience'] {
  const reason = `it was issued for another application; to accept it, add its audience to ${field}`
  return (claims) =>
    hasAudience(claims, names) || sourceClaims.some((claim) => names.includes(claims[claim] as string))
      ? undefined
      : reason
}

function headersOf(config: OpenidConfig): UpstreamHeader[] {
  const headers: UpstreamHeader[] = []
  const [name, scheme] = config.upstream_access_token_header?.split(':') ?? []
  if (name) headers.push([name, ({ accessToken }) => (scheme ? `Bearer ${accessToken}` : accessToken)])
  if (config.upstream_id_token_header)
    headers.push([config.upstream_id_token_header, ({ idToken }) => idToken])
  if (config.upstream_user_info_header)
    headers.push([config.upstream_user_info_header, ({ userInfo }) => userInfo && encodedJson(userInfo)])
  return headers
}

export function encodedJson(claims: JsonObject): string {
  return Buffer.from(JSON.stringify(claims)).toString('base64')
}

export function acceptsTokens(config: OpenidConfig): boolean {
  return uses(config, 'bearer') || uses(config, 'introspection')
}

/** All methods but `bearer` need a client at the issuer. */
export function uses(config: OpenidConfig, method: OpenidConfig['auth_methods'][number]): boolean {
  return config.auth_methods.includes(method) && (method === 'bearer' || clientIdOf(config) !== undefined)
}
