// Lists the texts of shipped plugins and entities that are no secrets. Every other text that users can choose
// is masked, so a new field stays hidden until it is listed here. Custom plugins declare their plain texts at
// their fields.
//
// A text is plain if it names something, such as a header or a host, or if the gateway sends it to clients.
// A text that goes only to another service can be a key for that service.

const ofAuthentication = ['anonymous', 'realm']
const ofRedis = ['redis.host', 'redis.server_name']
const ofTracing = ['http_response_header_for_traceid', 'propagation.clear']

/** By plugin. Paths have dots between records, and the path of a record stands for all of its fields. */
export const plainFields: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    acl: ['allow', 'deny'],
    acme: ['domains', 'account_key', 'preferred_chain', 'storage_config'],
    'basic-auth': ofAuthentication,
    'bot-detection': ['allow', 'deny'],
    canary: ['upstream_host', 'upstream_uri', 'hash_header', 'groups', 'canary_by_header_name'],
    compression: ['types'],
    'correlation-id': ['header_name'],
    cors: ['origins', 'headers', 'exposed_headers'],
    datadog: ['prefix', 'metrics.tags', 'service_name_tag', 'status_tag', 'consumer_tag'],
    'file-log': ['path'],
    'forward-auth': ['request_headers', 'upstream_headers', 'client_headers'],
    'grpc-gateway': ['proto'],
    'grpc-web': ['proto', 'allow_origin_header'],
    'hmac-auth': [...ofAuthentication, 'enforce_headers'],
    'http-log': [],
    'ip-restriction': ['allow', 'deny', 'message'],
    jwt: [...ofAuthentication, 'uri_param_names', 'cookie_names', 'header_names', 'key_claim_name'],
    'key-auth': [...ofAuthentication, 'key_names'],
    'ldap-auth': [...ofAuthentication, 'ldap_host', 'base_dn', 'attribute', 'header_type'],
    'limit-conn': ['header_name', 'rejected_msg'],
    loggly: ['host', 'tags'],
    'mtls-auth': ['ca_certificates', 'default_consumer', 'anonymous'],
    oauth2: [...ofAuthentication, 'scopes', 'auth_header_name'],
    oidc: [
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
    'openid-connect': [
      'issuer',
      'issuers_allowed',
      'introspection_endpoint',
      'scopes',
      'audience',
      'anonymous',
      'authorization_query_args_names',
      'authorization_query_args_values',
      'redirect_uri',
      'login_redirect_uri',
      'session_cookie_name',
      'authorization_endpoint',
      'token_endpoint',
      'userinfo_endpoint',
      'revocation_endpoint',
      'end_session_endpoint',
      'jwks_endpoint',
      'extra_jwks_uris',
      'unauthorized_redirect_uri',
      'session_cookie_domain',
      'upstream_user_info_header',
      'audience_required',
      'scopes_required',
      'roles_required',
      'groups_required',
      'id_token_audiences',
      'audience_claim',
      'scopes_claim',
      'roles_claim',
      'groups_claim',
      'consumer_claim',
      'credential_claim',
      'authenticated_groups_claim',
      'upstream_headers_claims',
      'upstream_headers_names',
      'upstream_access_token_header',
      'upstream_id_token_header',
      'logout_uri_suffix',
      'logout_redirect_uri',
      'backchannel_logout_uri_suffix',
    ],
    opentelemetry: ofTracing,
    'post-function': [],
    'pre-function': [],
    prometheus: [],
    'proxy-cache': ['content_type', 'vary_query_params', 'vary_headers', 'memory.dictionary_name'],
    'rate-limiting': [...ofRedis, 'header_name', 'path', 'error_message'],
    'rate-limiting-advanced': [...ofRedis, 'header_name', 'path', 'error_message', 'namespace'],
    redirect: [],
    'request-size-limiting': [],
    'request-termination': ['message', 'content_type', 'body', 'trigger'],
    'request-transformer': ['http_method', 'remove', 'rename'],
    'response-ratelimiting': [...ofRedis, 'header_name'],
    'response-transformer': ['remove', 'rename'],
    session: [
      'audience',
      'cookie_name',
      'cookie_path',
      'cookie_domain',
      'remember_cookie_name',
      'logout_query_arg',
      'logout_post_arg',
    ],
    'standard-webhooks': [],
    statsd: ['host', 'allow_status_codes'],
    syslog: [],
    'tcp-log': ['host', 'tls_sni'],
    'udp-log': ['host'],
    zipkin: [...ofTracing, 'local_service_name', 'default_service_name', 'static_tags.name', 'tags_header'],
  }),
)

/**
 * These columns identify or name a row in every table, also in that of a custom plugin, unless it declares
 * them as secret.
 */
export const namingColumns: readonly string[] = ['id', 'name', 'username', 'custom_id', 'group', 'tags']

/** By entity of Kong 3's model, besides `namingColumns`. */
export const plainEntityFields = withNamingColumns({
  acls: [],
  acme_accounts: ['api_uri'],
  acme_challenges: ['host', 'token', 'answer'],
  acme_orders: ['host', 'holder', 'basis', 'url', 'issued_by', 'error'],
  basicauth_credentials: [],
  ca_certificates: ['cert', 'cert_digest'],
  certificates: ['cert', 'cert_alt', 'snis'],
  consumer_group_consumers: [],
  consumer_groups: [],
  consumers: [],
  hmacauth_credentials: [],
  jwt_secrets: ['key', 'rsa_public_key'],
  key_sets: [],
  keyauth_credentials: [],
  keys: ['kid'],
  mtls_auth_credentials: ['subject_name'],
  oauth2_authorization_codes: ['authenticated_userid', 'scope', 'challenge', 'redirect_uri'],
  oauth2_credentials: ['client_id', 'redirect_uris'],
  oauth2_tokens: ['authenticated_userid', 'scope'],
  plugins: ['instance_name'],
  rbac_users: ['roles', 'comment', 'issuer', 'subject'],
  // The manual says that the conditions of a route and the path of a service are no place for a secret. With
  // masks in them, decK would find a difference in most rows.
  routes: ['methods', 'hosts', 'paths', 'headers', 'snis', 'sources', 'destinations', 'expression'],
  services: ['host', 'path', 'ca_certificates'],
  sessions: [],
  snis: [],
  targets: ['target'],
  upstreams: [
    'hash_on_header',
    'hash_on_cookie',
    'hash_on_cookie_path',
    'hash_on_query_arg',
    'hash_on_uri_capture',
    'hash_fallback_header',
    'hash_fallback_query_arg',
    'hash_fallback_uri_capture',
    'host_header',
    'healthchecks.active.http_path',
    'healthchecks.active.https_sni',
  ],
  vaults: ['prefix', 'description', 'config.prefix'],
})

/** By table of Kong 0.8, besides `namingColumns`. */
export const plainApiColumns = withNamingColumns({
  apis: ['request_host', 'request_path'],
  jwt_secrets: ['key'],
  oauth2_authorization_codes: ['authenticated_userid', 'scope', 'redirect_uri'],
  oauth2_credentials: ['client_id', 'redirect_uri'],
  oauth2_tokens: ['authenticated_userid', 'scope'],
})

const ofLists = ['whitelist', 'blacklist']

/** By plugin of Kong 0.8. */
export const plainApiFields: ReadonlyMap<string, readonly string[]> = new Map(
  Object.entries({
    acl: ofLists,
    'bot-detection': ofLists,
    'correlation-id': ['header_name'],
    cors: ['origin', 'headers', 'exposed_headers'],
    datadog: ['host', 'tags'],
    'file-log': ['path'],
    galileo: ['environment', 'host'],
    'ip-restriction': ofLists,
    jwt: ['uri_param_names', 'key_claim_name'],
    'key-auth': ['key_names'],
    'ldap-auth': ['ldap_host', 'base_dn', 'attribute', 'header_type'],
    loggly: ['host', 'tags'],
    oauth2: ['scopes'],
    'request-transformer': ['remove'],
    'response-ratelimiting': ['header_name', 'limits'],
    'response-transformer': ['remove'],
    ssl: ['cert'],
    statsd: ['host'],
    syslog: ['host'],
    'tcp-log': ['host'],
    'udp-log': ['host'],
  }),
)

function withNamingColumns(lists: Record<string, readonly string[]>): ReadonlyMap<string, readonly string[]> {
  return new Map(Object.entries(lists).map(([name, paths]) => [name, [...namingColumns, ...paths]]))
}
