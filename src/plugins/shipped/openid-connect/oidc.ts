// Translates configurations of the community plugin `oidc`, by Nokia and Revomatico, to configurations of
// openid-connect.
import type { Json } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import {
  described,
  integer,
  list,
  notForConsumers,
  record,
  required,
  text,
  withoutEffect,
} from '../../../model/fields.ts'
import { LuaPattern } from '../../../model/regex/lua-pattern.ts'
import type { Field, Format } from '../../../model/schema.ts'
import type { ValuesOf } from '../../../model/values.ts'
import { defineShippedPlugin } from '../../api/shipped.ts'
import type { Token } from '../../kit/auth/token.ts'
import { clientUrl, hasHiddenParent } from '../../kit/client-url.ts'
import { forHttp, httpUrl } from '../../kit/schema-fields.ts'
import { droppedIfDefault } from './kong-fields.ts'
import {
  clientAuthMethod,
  headerName,
  location,
  type OpenidConfig,
  openidFields,
  redirectUriWarning,
  secret,
  unverifiedTlsWarning,
  url,
} from './openid-fields.ts'
import { openPhases } from './phases.ts'
import { audienceCheck, encodedJson, type Settings, settingsOf, type UpstreamHeader } from './settings.ts'
import { hasAudience } from './token-kinds.ts'

const yesOrNo = (defaultValue: 'yes' | 'no') => text({ one_of: ['yes', 'no'], default: defaultValue })
const no = yesOrNo('no')

const patternList: Format = (value) => {
  try {
    patternsIn(value)
    return undefined
  } catch (error) {
    return new Fault('plugin', (error as Error).message)
  }
}

const oidcFields = {
  discovery: described(text({ ...required, format: httpUrl }), "The URL of the issuer's discovery document."),
  client_id: described(text({ ...required, referenceable: true }), "The gateway's client id at the issuer."),
  client_secret: described({ ...secret, ...required }, "The gateway's client secret at the issuer."),
  token_endpoint_auth_method: described(
    { ...clientAuthMethod, default: 'client_secret_post' },
    'How the gateway sends its client secret.',
  ),
  introspection_endpoint: described(url, 'The introspection URL. If set, requests can use bearer tokens.'),
  introspection_endpoint_auth_method: described(
    clientAuthMethod,
    'Replaces `token_endpoint_auth_method` if `bearer_only` is `yes`.',
  ),
  introspection_cache_ignore: described(no, 'Introspects the token on every request.'),
  bearer_only: described(no, 'Accepts only bearer tokens and disables sign-in.'),
  use_jwks: described(no, "Verifies bearer tokens with the issuer's keys instead of introspection."),
  bearer_jwt_auth_enable: described(
    no,
    "Verifies bearer tokens for the allowed audiences with the issuer's keys.",
  ),
  bearer_jwt_auth_allowed_auds: described(
    list(text()),
    'The audiences of bearer tokens. With `bearer_jwt_auth_enable`, they replace `client_id`. Otherwise, they are accepted in addition to it.',
  ),
  bearer_jwt_auth_signing_algs: described(
    list(text(), { ...required, default: ['RS256'] }),
    'The algorithms that `bearer_jwt_auth_enable` accepts.',
  ),
  realm: described(
    text({ default: 'kong' }),
    'The realm in the `WWW-Authenticate` header when a request is rejected.',
  ),
  scope: described(
    text({ ...required, default: 'openid' }),
    'The scopes to request at sign-in, separated by spaces.',
  ),
  validate_scope: described(no, 'Rejects callers that are missing any of the scopes in `scope`.'),
  response_type: described(text({ one_of: ['code'], default: 'code' }), 'The sign-in flow.'),
  use_nonce: withoutEffect(no, 'every sign-in uses a nonce'),
  use_pkce: withoutEffect(no, 'every sign-in uses PKCE'),
  redirect_uri: described(
    text({ format: location, warn: redirectUriWarning }),
    'The URL or path that the issuer redirects browsers back to.',
  ),
  redirect_uri_path: described(text({ format: location }), 'The former name of `redirect_uri`.'),
  unauth_action: described(
    text({ one_of: ['auth', 'deny'], default: 'auth' }),
    'Whether a request without a session is redirected to sign in or rejected.',
  ),
  recovery_page_path: withoutEffect(text(), 'a failed sign-in returns 401'),
  session_secret: openidFields.session_secret,
  logout_path: described(text({ default: '/logout' }), 'The path that ends a session, with any method.'),
  redirect_after_logout_uri: described(
    text({ default: '/', format: location }),
    "Where to redirect the browser after logout. If null, it is redirected to the issuer's logout page.",
  ),
  redirect_after_logout_with_id_token_hint: described(
    no,
    'Adds the ID token to `redirect_after_logout_uri`.',
  ),
  post_logout_redirect_uri: described(url, 'Where the issuer redirects the browser after logout.'),
  revoke_tokens_on_logout: described(no, "Asks the issuer to revoke the session's tokens at logout."),
  filters: described(
    text({ format: patternList }),
    'Comma-separated Lua patterns. Paths that contain a match are allowed without authentication.',
  ),
  ignore_auth_filters: described(
    text({ format: patternList }),
    'Additional patterns that work like `filters`.',
  ),
  skip_already_auth_requests: described(
    no,
    'Allows requests that an earlier plugin has already authenticated.',
  ),
  groups_claim: described(
    text({ default: 'groups' }),
    'The claim that contains the groups for the acl plugin.',
  ),
  header_claims: openidFields.upstream_headers_claims,
  header_names: openidFields.upstream_headers_names,
  userinfo_header_name: described(
    { ...headerName, default: 'X-USERINFO' },
    "The header that carries the caller's claims, as base64-encoded JSON.",
  ),
  id_token_header_name: described(
    { ...headerName, default: 'X-ID-Token' },
    "The header that carries the ID token's claims, as base64-encoded JSON.",
  ),
  access_token_header_name: described(
    { ...headerName, default: 'X-Access-Token' },
    'The header that carries the access token.',
  ),
  access_token_as_bearer: described(no, 'Prefixes the access token with `Bearer`.'),
  disable_userinfo_header: described(no, 'Omits this header.'),
  disable_id_token_header: described(no, 'Omits this header.'),
  disable_access_token_header: described(no, 'Omits this header.'),
  timeout: described(
    integer(1, 60_000),
    'The timeout for each response from the issuer, in milliseconds. The default is 10,000.',
  ),
  ssl_verify: described(
    { ...yesOrNo('yes'), warn: (value) => (value === 'no' ? unverifiedTlsWarning : undefined) },
    "Verifies the issuer's certificate.",
  ),
}

type OidcConfig = ValuesOf<typeof oidcFields>

export const oidc = defineShippedPlugin({
  name: 'oidc',
  about: {
    group: 'Authenticate callers',
    purpose:
      'Runs configurations written for the community kong-oidc plugin. For new setups, use openid-connect.',
    usualFields: ['discovery', 'client_id', 'client_secret', 'scope', 'bearer_only'],
  },
  priority: 1000,
  traits: {
    role: 'identifies',
    describeStricterCheck: (config) => describeStricterCheck(config as OidcConfig),
    sentSecretNames: ({ access_token_header_name: name }) => [String(name)],
    plainFields: [
      'discovery',
      'introspection_endpoint',
      'realm',
      'scope',
      'filters',
      'ignore_auth_filters',
      'bearer_jwt_auth_allowed_auds',
      'bearer_jwt_auth_signing_algs',
      'groups_claim',
      'redirect_uri',
      'redirect_uri_path',
      'recovery_page_path',
      'logout_path',
      'redirect_after_logout_uri',
      'post_logout_redirect_uri',
      'header_claims',
      'header_names',
      'userinfo_header_name',
      'id_token_header_name',
      'access_token_header_name',
    ],
  },
  foresees: true,
  authenticates: 'token',
  schema: {
    fields: {
      ...forHttp,
      ...notForConsumers,
      config: record(oidcFields, {
        shorthand_fields: Object.fromEntries(
          ['http_proxy', 'https_proxy'].map((name) => droppedIfDefault(name, null)),
        ),
        warn: (config: Json) => warningOf(config as OidcConfig),
      }),
    },
  },
  open: (host) => openPhases(host, translate),
})

function warningOf(config: OidcConfig): string | undefined {
  return config.use_jwks === 'yes' && !methodsOf(config).includes('bearer')
    ? 'use_jwks has no effect without introspection_endpoint or bearer_only'
    : undefined
}

function describeStricterCheck(config: OidcConfig): string | undefined {
  const methods = methodsOf(config)
  return methods.includes('introspection') ||
    (methods.includes('bearer') && config.bearer_jwt_auth_enable !== 'yes')
    ? 'bearer tokens must be issued for client_id: set bearer_jwt_auth_allowed_auds to accept those of other clients'
    : undefined
}

function translate(config: OidcConfig): Settings {
  const settings = settingsOf(openidConfigOf(config))
  const patterns = [config.filters, config.ignore_auth_filters].flatMap((list) => patternsIn(list ?? ''))
  const page = config.redirect_after_logout_uri
  const getsIdToken = config.redirect_after_logout_with_id_token_hint === 'yes'
  return {
    ...settings,
    isCommunity: true,
    // The community plugin has no setting to turn off the user info request, so a failure of that request is
    // tolerated.
    isUserInfoOptional: true,
    realm: config.realm,
    headers: [...settings.headers, ...tokenHeaders(config)],
    skips: (request) =>
      (config.skip_already_auth_requests === 'yes' && request.credential !== null) ||
      (patterns.length > 0 && isFiltered(clientUrl(request).path, patterns)),
    // The community plugin uses this setting for ID tokens, so those are accepted too.
    mismatchOf:
      config.bearer_jwt_auth_enable === 'yes' ? (token) => mismatchOf(token, config) : settings.mismatchOf,
    validateAudience: audienceCheck(
      [config.client_id, ...(config.bearer_jwt_auth_allowed_auds ?? [])],
      'bearer_jwt_auth_allowed_auds',
    ),
    isLogout: (_method, path) => path === config.logout_path,
    logoutPage: page === null ? undefined : { url: page, getsIdToken },
  }
}

function openidConfigOf(config: OidcConfig): OpenidConfig {
  const defaults = Object.fromEntries(
    Object.entries<Field>(openidFields).map(([name, field]) => [name, field.default ?? null]),
  ) as OpenidConfig
  const forIntrospection = config.bearer_only === 'yes' ? config.introspection_endpoint_auth_method : null
  return {
    ...defaults,
    hide_credentials: false,
    issuer: config.discovery,
    client_id: [config.client_id],
    client_secret: [config.client_secret],
    client_auth: listOf(forIntrospection ?? config.token_endpoint_auth_method),
    auth_methods: methodsOf(config),
    bearer_token_param_type: ['header'],
    introspection_endpoint: config.introspection_endpoint,
    cache_introspection: config.introspection_cache_ignore !== 'yes',
    scopes: config.scope.split(' '),
    scopes_required: config.validate_scope === 'yes' ? [config.scope] : null,
    redirect_uri: listOf(config.redirect_uri ?? config.redirect_uri_path),
    forbidden_destroy_session: false,
    search_user_info: true,
    authenticated_groups_claim: listOf(config.groups_claim),
    upstream_headers_claims: config.header_claims,
    upstream_headers_names: config.header_names,
    upstream_access_token_header: null,
    logout_redirect_uri: listOf(config.post_logout_redirect_uri),
    logout_revoke: config.revoke_tokens_on_logout === 'yes',
    session_secret: config.session_secret,
    timeout: config.timeout ?? defaults.timeout,
    ssl_verify: config.ssl_verify !== 'no',
  }
}

function methodsOf(config: OidcConfig): OpenidConfig['auth_methods'] {
  const isBearerOnly = config.bearer_only === 'yes'
  // The community plugin reads `use_jwks` only where it would introspect.
  const wouldIntrospect = isBearerOnly || config.introspection_endpoint !== null
  const usesKeys = (config.use_jwks === 'yes' && wouldIntrospect) || config.bearer_jwt_auth_enable === 'yes'
  const introspects = config.introspection_endpoint ? config.use_jwks !== 'yes' : isBearerOnly && !usesKeys
  const isUsed = {
    bearer: usesKeys,
    introspection: introspects,
    session: !isBearerOnly,
    authorization_code: !isBearerOnly && config.unauth_action !== 'deny',
  }
  return (Object.keys(isUsed) as (keyof typeof isUsed)[]).filter((method) => isUsed[method])
}

/** A header that is switched off stays in the list without a value, so that a client cannot send its own. */
function tokenHeaders(config: OidcConfig): UpstreamHeader[] {
  const header = (
    name: string | null,
    isOff: string | null,
    valueFor: UpstreamHeader[1],
  ): UpstreamHeader[] => (name === null ? [] : [[name, isOff === 'yes' ? () => undefined : valueFor]])
  const prefix = config.access_token_as_bearer === 'yes' ? 'Bearer ' : ''
  return [
    ...header(config.userinfo_header_name, config.disable_userinfo_header, ({ userInfo, claims }) =>
      encodedJson(userInfo ?? claims),
    ),
    ...header(
      config.id_token_header_name,
      config.disable_id_token_header,
      ({ idToken }) => idToken && Buffer.from(idToken.split('.')[1] ?? '', 'base64url').toString('base64'),
    ),
    ...header(
      config.access_token_header_name,
      config.disable_access_token_header,
      ({ accessToken }) => prefix + accessToken,
    ),
  ]
}

function isFiltered(path: string, patterns: readonly LuaPattern[]): boolean {
  // A servlet container drops the parameters, so `/admin;.css` is no style sheet.
  const readings = [path, path.replace(/(?:;|%3B)[^/]*/g, '')]
  return readings.every((one) => patterns.some((pattern) => pattern.isIn(one))) && !hasHiddenParent(path)
}

function mismatchOf({ algorithm, claims }: Token, config: OidcConfig): string | undefined {
  if (!config.bearer_jwt_auth_signing_algs.includes(algorithm)) return 'its algorithm is not allowed'
  const audiences = config.bearer_jwt_auth_allowed_auds ?? [config.client_id]
  return hasAudience(claims, audiences) ? undefined : 'its audience is not allowed'
}

function patternsIn(list: string): LuaPattern[] {
  return list.split(',').flatMap((source) => (source === '' ? [] : new LuaPattern(source)))
}

function listOf<Value extends Json>(value: Value | null): Value[] | null {
  return value === null ? null : [value]
}
