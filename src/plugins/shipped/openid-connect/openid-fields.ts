// The configuration of openid-connect. The fields have the names that Kong Enterprise gives them.
import type { Json } from '../../../base/json.ts'
import { cookieName, withoutPartialReference } from '../../../model/checks/formats.ts'
import { Fault } from '../../../model/fault.ts'
import { added, described, flag, integer, list, required, text } from '../../../model/fields.ts'
import type { Format } from '../../../model/schema.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { authenticationFields, runOnPreflight } from '../../kit/auth/authenticator.ts'
import { claimHeaderFields } from '../../kit/auth/claim-headers.ts'
import { fieldName, httpUrl } from '../../kit/schema-fields.ts'

export const secret = text({ referenceable: true, encrypted: true, format: withoutPartialReference })
export const url = text({ format: httpUrl })
export const headerName = text({ format: fieldName })
export const clientAuthMethod = text({ one_of: ['client_secret_basic', 'client_secret_post', 'none'] })
export const unverifiedTlsWarning =
  'anyone who can intercept traffic to the issuer can sign in as any user: verify its certificate'

const supportedMethods = ['authorization_code', 'session', 'bearer', 'introspection'] as const
/**
 * Kong's default includes these too, so its dumps list them. They are accepted, but never authenticate a
 * request.
 */
const unsupportedMethods = [
  'password',
  'client_credentials',
  'userinfo',
  'kong_oauth2',
  'refresh_token',
] as const

const yearSeconds = 31_536_000
const seconds = (defaultValue: number) => integer(0, yearSeconds, { ...required, default: defaultValue })
const stringList = list(text())
const claimPath = (defaultValue: string) => list(text(), { ...required, len_min: 1, default: [defaultValue] })
const tokenHeader: Format = (value) => fieldName(value.replace(/:bearer$/, ''))

const endpoint = described(url, 'Overrides the URL that the issuer publishes for this endpoint.')
const requiredValues = described(
  stringList,
  "The accepted values. The caller's claim must contain one of them.",
)
const domain: Format = (value) =>
  /^\.?[\w-]+(?:\.[\w-]+)*$/.test(value)
    ? undefined
    : new Fault('plugin', 'expected a domain, such as example.com')

function methodsWarning(value: Json): string | undefined {
  const unsupported = unsupportedMethods.filter((method) => (value as string[]).includes(method))
  return unsupported.length === 0 || unsupported.length === unsupportedMethods.length
    ? undefined
    : `Troop does not support these Kong methods, so they never authenticate a caller: ${unsupported.join(', ')}`
}

export const location: Format = (value) =>
  /^(?:\/|https?:\/\/)[\x21-\x7e]*$/.test(value) && URL.canParse(value, 'http://host')
    ? undefined
    : new Fault('plugin', 'expected a path or a URL, in ASCII and without spaces')

/** Issuers compare redirect URIs as strings, so `https://host` does not match `https://host/`. */
export function redirectUriWarning(value: Json): string | undefined {
  const changed = [value].flat().find((uri) => (URL.parse(String(uri))?.href ?? uri) !== uri)
  return changed
    ? `the issuer receives ${new URL(String(changed)).href}, so register exactly this URL there`
    : undefined
}

export const openidFields = {
  issuer: described(
    text({ ...required, format: httpUrl }),
    'The URL of the issuer, or of its discovery document.',
  ),
  issuers_allowed: described(
    stringList,
    "The accepted values of the `iss` claim, instead of the issuer's own name.",
  ),
  client_id: described(
    list(text({ referenceable: true }), { len_max: 1 }),
    "The gateway's client id at the issuer. Required for sign-in and introspection. Without `audience_required`, bearer tokens must be issued for this client.",
  ),
  client_secret: described(list(secret, { len_max: 1 }), "The gateway's client secret at the issuer."),
  client_auth: described(
    list(clientAuthMethod, { len_max: 1 }),
    'How the gateway sends its client secret. The default is `client_secret_basic`.',
  ),
  auth_methods: described(
    list(text({ one_of: [...supportedMethods, ...unsupportedMethods] }), {
      ...required,
      default: supportedMethods,
      warn: methodsWarning,
    }),
    'How callers authenticate. Only the four default methods have an effect. `authorization_code` implies `session`.',
  ),
  bearer_token_param_type: described(
    list(text({ one_of: ['header', 'query', 'body'] }), {
      ...required,
      default: ['header', 'query', 'body'],
    }),
    'Where to look for a token: in the `Authorization` header, or as `access_token` in the query string or a form.',
  ),
  require_at_jwt: added(
    described(flag(false), 'Rejects any bearer token that is not a JWT of type `at+jwt` (RFC 9068).'),
  ),
  id_token_audiences: added(
    described(stringList, 'The audiences whose ID tokens are accepted as bearer tokens.'),
  ),
  hide_credentials: added(
    described(
      { ...flag(true), hasNewDefault: true, absentValue: false },
      'Removes an accepted bearer token from the request. The service still receives it in `upstream_access_token_header`.',
    ),
  ),
  authorization_endpoint: added(endpoint),
  token_endpoint: added(endpoint),
  userinfo_endpoint: added(endpoint),
  introspection_endpoint: endpoint,
  revocation_endpoint: added(endpoint),
  end_session_endpoint: added(endpoint),
  jwks_endpoint: added(endpoint),
  extra_jwks_uris: added(
    described(list(url), "The URLs of additional keys, which are trusted like the issuer's own."),
  ),
  cache_introspection: described(flag(true), 'Caches introspection results.'),
  cache_ttl: described(
    { ...seconds(60), hasNewDefault: true },
    "How long an introspection result is cached, in seconds, and thus how long a revoked token can work. It is never cached past the token's expiry.",
  ),
  scopes: described(
    list(text(), { default: ['openid'] }),
    'The scopes to request at sign-in. `openid` is always included.',
  ),
  audience: described(stringList, 'The audience to request at sign-in. It is not verified.'),
  authorization_query_args_names: described(stringList, 'The names of additional sign-in parameters.'),
  authorization_query_args_values: described(
    stringList,
    'The values of these parameters, in the same order.',
  ),
  redirect_uri: described(
    list(url, { warn: redirectUriWarning }),
    "Where the issuer redirects browsers back to. Troop uses the URL that matches the request's host, or the first one if none matches. Defaults to the request's URL.",
  ),
  login_action: described(
    text({ ...required, one_of: ['upstream', 'redirect'], default: 'upstream' }),
    'With `redirect`, the browser is sent to `login_redirect_uri` after sign-in instead of back to its original URL.',
  ),
  login_redirect_uri: described(
    list(text({ format: location }), { len_max: 1 }),
    'The redirect target when `login_action` is `redirect`.',
  ),
  unauthorized_redirect_uri: added(
    described(
      list(text({ format: location }), { len_max: 1 }),
      'Where to redirect a request instead of returning 401. That page must be publicly accessible, or the redirects will loop.',
    ),
  ),
  forbidden_destroy_session: added(
    described(
      flag(true),
      "Ends the session when this plugin returns 403 for a browser's page request, so that the next attempt uses fresh claims.",
    ),
  ),
  search_user_info: described(
    flag(false),
    "Adds the claims from the issuer's user info endpoint to the session's claims.",
  ),
  audience_required: requiredValues,
  audience_claim: described(claimPath('aud'), 'The path of the claim for `audience_required`.'),
  scopes_required: requiredValues,
  scopes_claim: described(claimPath('scope'), 'The path of the claim for `scopes_required`.'),
  roles_required: requiredValues,
  roles_claim: described(claimPath('roles'), 'The path of the claim for `roles_required`.'),
  groups_required: requiredValues,
  groups_claim: described(claimPath('groups'), 'The path of the claim for `groups_required`.'),
  consumer_claim: described(stringList, 'The path of the claim that identifies a consumer.'),
  consumer_by: described(
    list(text({ one_of: ['id', 'username', 'custom_id'] }), {
      ...required,
      default: ['username', 'custom_id'],
    }),
    'The consumer fields to match against `consumer_claim`, in this order.',
  ),
  consumer_optional: described(flag(false), 'Allows callers that do not match a consumer.'),
  credential_claim: described(
    claimPath('sub'),
    'The path of the claim that distinguishes callers, for example for rate limits.',
  ),
  authenticated_groups_claim: described(
    stringList,
    'The path of the claim that contains the groups for the acl plugin.',
  ),
  anonymous: authenticationFields.anonymous,
  run_on_preflight: runOnPreflight,
  ...claimHeaderFields,
  upstream_access_token_header: described(
    text({ default: 'authorization:bearer', format: tokenHeader }),
    'The header that carries the access token to the service. Append `:bearer` to the name to prefix the value with `Bearer`.',
  ),
  upstream_id_token_header: described(
    headerName,
    "The header that carries the session's ID token to the service.",
  ),
  upstream_user_info_header: added(
    described(
      headerName,
      "The header that carries the session's user info to the service, as base64-encoded JSON. Setting it enables `search_user_info`.",
    ),
  ),
  logout_uri_suffix: described(text(), 'The path suffix that ends a session, such as `/logout`.'),
  logout_methods: described(
    list(text({ one_of: ['GET', 'POST', 'DELETE'] }), { ...required, default: ['POST', 'DELETE'] }),
    'The methods that end a session when used with `logout_uri_suffix`.',
  ),
  logout_redirect_uri: described(list(url, { len_max: 1 }), 'Where to redirect the browser after logout.'),
  logout_revoke: described(flag(false), "Asks the issuer to revoke the session's tokens at logout."),
  backchannel_logout_uri_suffix: described(text(), 'The path suffix that the issuer posts logout tokens to.'),
  session_secret: described(
    secret,
    'An optional secret used to derive session encryption keys. Changing it ends all sessions.',
  ),
  session_cookie_name: described(
    text({ ...required, default: 'session', format: cookieName }),
    'The name of the cookie.',
  ),
  session_cookie_domain: added(
    described(
      text({ format: domain }),
      "The cookie's `Domain` attribute. If set, all hosts in that domain receive the cookie.",
    ),
  ),
  session_cookie_same_site: described(
    text({
      ...required,
      one_of: ['Strict', 'Lax', 'None', 'Default'],
      default: 'Lax',
      warn: (value) =>
        value === 'Strict'
          ? 'browsers do not send the cookie when they return from an issuer on another site: use Lax'
          : undefined,
    }),
    "The cookie's `SameSite` attribute.",
  ),
  session_cookie_secure: described(
    { type: 'boolean' },
    "The cookie's `Secure` attribute. By default, it is set over HTTPS.",
  ),
  session_idling_timeout: described(
    seconds(900),
    'Seconds of inactivity after which a session expires. 0 means no limit.',
  ),
  session_rolling_timeout: described(
    seconds(3600),
    'A second limit that works like `session_idling_timeout`. The lower of the two applies.',
  ),
  session_absolute_timeout: described(
    seconds(86_400),
    'Seconds after sign-in at which a session expires. 0 means no limit.',
  ),
  leeway: described(
    seconds(0),
    "The clock skew allowed when checking a token's `exp` and `nbf`, in seconds.",
  ),
  timeout: described(
    integer(1, 60_000, { ...required, default: 10_000 }),
    'The timeout for each response from the issuer, in milliseconds.',
  ),
  ssl_verify: described(
    { ...flag(true), warn: (value) => (value ? undefined : unverifiedTlsWarning) },
    "Verifies the issuer's certificate.",
  ),
}

export type OpenidConfig = ValuesOf<typeof openidFields>
