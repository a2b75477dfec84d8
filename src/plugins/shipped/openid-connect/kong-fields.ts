// The fields of Kong Enterprise's openid-connect that Troop does not support. A Kong dump contains them all,
// so they are dropped if they have their default values. With any other value they stay in the configuration,
// which is then rejected with the field's name.
import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json } from '../../../base/json.ts'
import { Fault } from '../../../model/fault.ts'
import { text } from '../../../model/fields.ts'
import type { Alias } from '../../../model/schema.ts'

const unsetByDefault = `
  authorization_cookie_domain authorization_cookie_httponly authorization_cookie_lifetime authorization_cookie_samesite
  authorization_cookie_secure authorization_query_args_client bearer_token_cookie_name bearer_token_header_name
  cache_ttl_max cache_ttl_min cache_ttl_neg cache_ttl_resurrect claims_forbidden client_alg client_jwk consumer_groups_claim
  disable_session discovery_headers_names discovery_headers_values domains downstream_access_token_header
  downstream_access_token_jwk_header downstream_headers downstream_headers_claims downstream_headers_names
  downstream_id_token_header downstream_id_token_jwk_header downstream_introspection_header
  downstream_introspection_jwt_header downstream_refresh_token_header downstream_session_id_header
  downstream_user_info_header downstream_user_info_jwt_header forbidden_redirect_uri http_proxy http_proxy_authorization
  https_proxy https_proxy_authorization id_token_param_name ignore_signature introspection_endpoint_auth_method
  introspection_headers_client introspection_headers_names introspection_headers_values introspection_post_args_client
  introspection_post_args_client_headers introspection_post_args_names introspection_post_args_values jwt_session_cookie
  logout_post_arg logout_query_arg max_age mtls_introspection_endpoint mtls_revocation_endpoint mtls_token_endpoint no_proxy
  pushed_authorization_request_endpoint pushed_authorization_request_endpoint_auth_method refresh_token_param_name
  require_pushed_authorization_requests require_signed_request_object revocation_endpoint_auth_method session_bind
  session_cookie_httponly session_cookie_idletime session_cookie_lifetime session_cookie_samesite session_request_headers
  session_response_headers tls_client_auth_cert_id token_endpoint_auth_method token_exchange_endpoint token_headers_client
  token_headers_grants token_headers_names token_headers_prefix token_headers_replay token_headers_values
  token_post_args_client token_post_args_names token_post_args_values unexpected_redirect_uri
  upstream_access_token_jwk_header upstream_id_token_jwk_header upstream_introspection_header
  upstream_introspection_jwt_header upstream_refresh_token_header upstream_session_id_header upstream_user_info_jwt_header
  userinfo_headers_client userinfo_headers_names userinfo_headers_values userinfo_query_args_client
  userinfo_query_args_names userinfo_query_args_values`

const falseByDefault = `
  by_username_ignore_case consumer_groups_optional display_errors dpop_use_nonce enable_hs_signatures introspect_jwt_tokens
  resolve_distributed_claims reverify session_enforce_same_subject session_remember`

const trueByDefault = `
  authorization_cookie_http_only introspection_check_active logout_revoke_access_token logout_revoke_refresh_token
  proof_of_possession_auth_methods_validation refresh_tokens session_cookie_http_only tls_client_auth_ssl_verify
  verify_claims verify_nonce verify_signature`

/** Any value is dropped: these tune storage and caches, or enable something that Troop always does. */
const withoutEffect = `
  authorization_cookie_name authorization_cookie_same_site authorization_rolling_timeout cache_token_exchange cache_tokens
  cache_tokens_salt cache_user_info cluster_cache_items cluster_cache_redis cluster_cache_strategy dpop_proof_lifetime
  expose_error_code http_version keepalive login_redirect_mode login_tokens preserve_query_args redis rediscovery_lifetime
  require_proof_key_for_code_exchange session_compressor session_cookie_maxsize session_cookie_renew
  session_hash_storage_key session_hash_subject session_memcached_host session_memcached_port session_memcached_prefix
  session_memcached_socket session_memcached_ssl session_memcached_ssl_verify session_redis_cluster_max_redirections
  session_redis_cluster_nodes session_redis_connect_timeout session_redis_host session_redis_password session_redis_port
  session_redis_prefix session_redis_read_timeout session_redis_send_timeout session_redis_server_name session_redis_socket
  session_redis_ssl session_redis_ssl_verify session_redis_username session_remember_absolute_timeout
  session_remember_cookie_name session_remember_rolling_timeout session_storage session_store_metadata session_strategy
  token_cache_key_include_scope using_pseudo_issuer verify_parameters`

const everywhere = ['header', 'query', 'body']

const otherDefaults: Readonly<Record<string, Json>> = {
  authorization_cookie_path: '/',
  client_arg: 'client_id',
  client_credentials_param_type: everywhere,
  forbidden_error_message: 'Forbidden',
  id_token_param_type: everywhere,
  introspection_accept: 'application/json',
  introspection_hint: 'access_token',
  introspection_token_param_name: 'token',
  jwt_session_claim: 'sid',
  login_methods: ['authorization_code'],
  password_param_type: everywhere,
  proof_of_possession_dpop: 'off',
  proof_of_possession_mtls: 'off',
  refresh_token_param_type: everywhere,
  response_type: ['code'],
  revocation_token_param_name: 'token',
  session_audience: 'default',
  session_cookie_path: '/',
  unauthorized_destroy_session: true,
  unauthorized_error_message: 'Unauthorized',
  userinfo_accept: 'application/json',
}

/** These records have no effect unless the given member is set. */
const switchedBy = {
  principals: 'enabled',
  proof_of_possession_mtls_from_header: 'certificate_header_name',
  token_exchange: 'subject_token_issuers',
}

const unsupportedField = new Fault(
  'plugin',
  'Troop does not support this Kong field and accepts only its default',
)

const namesIn = (names: string) => names.trim().split(/\s+/)

/** Versions of Kong differ in the order of their lists. */
const sorted = (value: Json) => (Array.isArray(value) ? value.toSorted() : value)

function isUnset(value: Json): boolean {
  return value === null || isDeepStrictEqual(value, [])
}

/** Returns the alias for an unsupported field, which drops the field if it has Kong's default value. */
export function droppedIfDefault(name: string, defaultValue: Json): readonly [string, Alias] {
  const type =
    typeof defaultValue === 'boolean' ? 'boolean' : Array.isArray(defaultValue) ? 'array' : 'string'
  return droppedIf(name, type, (value) => isDeepStrictEqual(sorted(value), sorted(defaultValue)))
}

function droppedIf(
  name: string,
  type: Alias['type'],
  isDefault: (value: Json) => boolean,
): readonly [string, Alias] {
  const replace = (value: Json) => (isUnset(value) || isDefault(value) ? {} : { [name]: value })
  // Without `elements`, a form's single value would not become a list.
  return [name, { type, ...(type === 'array' && { elements: text() }), fault: unsupportedField, replace }]
}

/** The later form of `consumer_claim`, with several paths. */
const consumerClaims: Alias = {
  type: 'array',
  fault: new Fault('plugin', 'Troop supports this Kong field only with a single path'),
  replace(value) {
    if (isUnset(value)) return {}
    const [path = null, ...otherDefaults] = Array.isArray(value) ? value : []
    return Array.isArray(path) && otherDefaults.length === 0
      ? { consumer_claim: path }
      : { consumer_claims: value }
  },
}

/** The later form of `upstream_headers_claims` and `upstream_headers_names`, with paths. */
const upstreamHeaders: Alias = {
  type: 'array',
  fault: new Fault('plugin', 'Troop supports this Kong field only with single-name paths'),
  replace(value) {
    if (isUnset(value)) return {}
    const isFlat = (entry: Json): entry is { header: Json; path: [Json] } =>
      isObject(entry) && entry.header !== undefined && Array.isArray(entry.path) && entry.path.length === 1
    if (!Array.isArray(value) || !value.every(isFlat)) return { upstream_headers: value }
    return {
      upstream_headers_claims: value.map(({ path }) => path[0]),
      upstream_headers_names: value.map(({ header }) => header),
    }
  },
}

export const kongFields: Readonly<Record<string, Alias>> = Object.fromEntries([
  ...namesIn(unsetByDefault).map((name) => droppedIfDefault(name, null)),
  ...namesIn(falseByDefault).map((name) => droppedIfDefault(name, false)),
  ...namesIn(trueByDefault).map((name) => droppedIfDefault(name, true)),
  ...Object.entries(otherDefaults).map(([name, defaultValue]) => droppedIfDefault(name, defaultValue)),
  ...Object.entries(switchedBy).map(([name, member]) =>
    droppedIf(name, 'string', (value) => isObject(value) && isUnset(value[member] || null)),
  ),
  // Troop always uses `query`, which delivers the same response as `form_post`.
  droppedIf('response_mode', 'string', (value) => value === 'query' || value === 'form_post'),
  ...namesIn(withoutEffect).map((name) => [name, { type: 'string', replace: () => ({}) }]),
  ['consumer_claims', consumerClaims],
  ['upstream_headers', upstreamHeaders],
])
