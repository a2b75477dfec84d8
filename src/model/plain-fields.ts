// Lists the texts in the configurations of shipped plugins that are no secrets. Every other text that users can choose is
// masked, so a new field stays hidden until it is listed here.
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
    loggly: ['host', 'tags'],
    'mtls-auth': ['ca_certificates', 'default_consumer', 'anonymous'],
    oauth2: [...ofAuthentication, 'scopes', 'auth_header_name'],
    oidc: [
      ...['discovery', 'introspection_endpoint', 'realm', 'scope', 'filters', 'ignore_auth_filters'],
      ...['bearer_jwt_auth_allowed_auds', 'bearer_jwt_auth_signing_algs', 'groups_claim'],
      ...['redirect_uri', 'redirect_uri_path', 'recovery_page_path'],
      ...['logout_path', 'redirect_after_logout_uri', 'post_logout_redirect_uri'],
      ...['header_claims', 'header_names', 'userinfo_header_name'],
      ...['id_token_header_name', 'access_token_header_name'],
    ],
    'openid-connect': [
      ...['issuer', 'issuers_allowed', 'introspection_endpoint', 'scopes', 'audience', 'anonymous'],
      ...['authorization_query_args_names', 'authorization_query_args_values'],
      ...['redirect_uri', 'login_redirect_uri', 'session_cookie_name'],
      ...['authorization_endpoint', 'token_endpoint', 'userinfo_endpoint', 'revocation_endpoint'],
      ...['end_session_endpoint', 'jwks_endpoint', 'extra_jwks_uris'],
      ...['unauthorized_redirect_uri', 'session_cookie_domain', 'upstream_user_info_header'],
      ...['audience_required', 'scopes_required', 'roles_required', 'groups_required'],
      'id_token_audiences',
      ...['audience_claim', 'scopes_claim', 'roles_claim', 'groups_claim'],
      ...['consumer_claim', 'credential_claim', 'authenticated_groups_claim'],
      ...['upstream_headers_claims', 'upstream_headers_names'],
      ...['upstream_access_token_header', 'upstream_id_token_header'],
      ...['logout_uri_suffix', 'logout_redirect_uri', 'backchannel_logout_uri_suffix'],
    ],
    opentelemetry: ofTracing,
    'post-function': [],
    'pre-function': [],
    prometheus: [],
    'proxy-cache': ['content_type', 'vary_query_params', 'vary_headers', 'memory.dictionary_name'],
    'rate-limiting': [...ofRedis, 'header_name', 'path', 'error_message'],
    redirect: [],
    'request-size-limiting': [],
    'request-termination': ['message', 'content_type', 'body', 'trigger'],
    'request-transformer': ['http_method', 'remove', 'rename'],
    'response-ratelimiting': [...ofRedis, 'header_name'],
    'response-transformer': ['remove', 'rename'],
    session: [
      ...['audience', 'cookie_name', 'cookie_path', 'cookie_domain', 'remember_cookie_name'],
      ...['logout_query_arg', 'logout_post_arg'],
    ],
    'standard-webhooks': [],
    statsd: ['host', 'allow_status_codes'],
    syslog: [],
    'tcp-log': ['host', 'tls_sni'],
    'udp-log': ['host'],
    zipkin: [...ofTracing, 'local_service_name', 'default_service_name', 'static_tags.name', 'tags_header'],
  }),
)
