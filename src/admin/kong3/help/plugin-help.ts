// The meanings of the fields in `config`, for schema documents and for the tables in docs/plugins.
import type { Help } from './help.ts'

/** Fields that several plugins have. */
export const sharedHelp: Help = {
  anonymous: 'id or username of the consumer that requests without valid credentials pass as',
  hide_credentials: 'keep the credentials from the service and from logs',
  realm: 'realm in the header `WWW-Authenticate` of refusals',
  run_on_preflight: 'demand credentials for `OPTIONS` requests, too',
  policy: 'where requests are counted: on each node, in Postgres, or in Redis',
  fault_tolerant:
    'let requests pass if they cannot be counted, without headers about limits; else respond 500',
  hide_client_headers: 'send no headers about limits',
  'redis.host': 'server for the policy `redis`',
  'redis.port': 'its port',
  'redis.timeout': 'ms to wait for it; 0 stands for the default',
  'redis.username redis.password': 'login',
  'redis.database': 'number of the database',
  'redis.ssl redis.ssl_verify': 'use TLS; check the certificate',
  'redis.server_name': 'name in the certificate, if not `redis.host`',
  timeout: 'ms to wait for the server',
  keepalive: 'ms for which an idle connection stays open',
  'queue.max_batch_size': 'records sent at once',
  'queue.max_coalescing_delay': 'seconds to wait for as many',
  'queue.max_entries': 'records kept',
  'queue.max_bytes': 'bytes kept; 16 MB if not set',
  'queue.max_retry_time': 'seconds after which records that could not be sent are dropped',
  'queue.initial_retry_delay': 'seconds before the first retry; then twice as many each time',
  'queue.max_retry_delay': 'at most this many',
  'queue.concurrency_limit': '-1: send each record at once, by itself',
  custom_fields_by_lua:
    'changes by name of the member: `return` with a constant, `nil` to remove it, or a getter such as `kong.request.get_header("name")`',
}

export const pluginHelp: Readonly<Record<string, Help>> = {
  acl: {
    allow: 'groups that may pass; others get 403',
    deny: 'groups that get 403',
    hide_groups_header: 'do not tell the service the groups',
    always_use_authenticated_groups:
      'use the groups that an authentication plugin reports, also for consumers; no shipped plugin does',
  },
  'basic-auth': {
    realm: 'shown by browsers that ask for the password',
  },
  'bot-detection': {
    'allow deny':
      'regular expressions for clients that pass, and for others that do not; `allow` decides first',
  },
  'correlation-id': {
    header_name: 'header that holds the ID',
    generator:
      '`uuid`: a UUID per request. `uuid#counter`: a UUID per worker thread and a request number. `tracker`: address, port, process, connection, request and time.',
    echo_downstream: 'send the ID to the client as well',
  },
  cors: {
    origins:
      '`*`, origins such as `https://app.example.com` and `https://*.example.com`, or regular expressions: for the host if they have no `:`, else for the whole origin. Any origin if not set.',
    headers: 'request headers that pages may set; any if not set',
    exposed_headers: 'response headers that pages may read in addition to the safelisted ones',
    methods: 'methods that pages may use',
    max_age: 'seconds that a browser may cache a preflight response',
    credentials: 'allow requests with cookies',
    private_network: 'let public pages call a private network',
    preflight_continue: 'pass preflight requests to the service',
  },
  datadog: {
    host: 'agent',
    port: 'its port',
    prefix: 'first part of the names',
    metrics: 'each with `name`, `stat_type`, `tags`, and `sample_rate` for counters and gauges',
    service_name_tag: 'name of the tag with the service',
    status_tag: 'with the status',
    consumer_tag: 'with the consumer',
  },
  'file-log': {
    path: 'absolute path of the file, whose directory must exist; or `/dev/stdout`',
    reopen: 'begin the new file at once',
  },
  'grpc-web': {
    proto: 'absolute path of the `.proto` file, for JSON',
    pass_stripped_path: 'send the path without what the route strips; services need it whole',
    allow_origin_header: '`Access-Control-Allow-Origin`',
  },
  'hmac-auth': {
    clock_skew: "seconds by which `X-Date` or `Date` may differ from the node's clock",
    enforce_headers: 'names that must be signed',
    algorithms: 'accepted algorithms',
    validate_request_body: 'demand a `Digest` of the body, which is then buffered',
  },
  'http-log': {
    http_endpoint: 'URL of the server, with a login if it needs one',
    method: 'method',
    content_type: 'type of the bodies',
    headers: 'further headers',
  },
  'ip-restriction': {
    allow: 'addresses and ranges that may pass; others are refused',
    deny: 'those that are refused, even if `allow` has them',
    status: 'status of refusals; 403 if not set',
    message: 'their text',
  },
  jwt: {
    uri_param_names: 'parameters that can hold the token',
    cookie_names: 'cookies that can',
    header_names: 'headers that can, after `Bearer`',
    key_claim_name: "claim that names the credential, also looked for in the token's header",
    secret_is_base64: 'secrets of credentials are in base64',
    claims_to_verify: 'times that are checked',
    maximum_expiration: 'seconds that a token may be valid for from now; 0: any',
  },
  'key-auth': {
    key_names:
      'names of headers, parameters and fields that can hold the key; the first key that is found decides',
    key_in_header: 'look for it in the headers',
    key_in_query: 'look for it in the query string',
    key_in_body: 'look for it in a form or JSON body, which is then buffered',
  },
  'ldap-auth': {
    'ldap_host base_dn attribute':
      'server; where its users are; the attribute with their name, such as `uid`',
    ldap_port: 'its port, 636 with `ldaps`',
    'ldaps start_tls verify_ldap_host': 'TLS from the start; TLS on the ordinary port; check the certificate',
    cache_ttl: 'seconds for which a right password is not checked again',
    header_type: 'first word in `Authorization`; `basic` is what browsers and curl send',
  },
  loggly: {
    host: 'server',
    port: 'its port',
    key: 'customer token',
    tags: 'tags of the records',
    log_level: 'least urgent severity that is sent',
    'successful_severity client_errors_severity server_errors_severity':
      'severity of responses below 400, below 500, and of others',
  },
  oauth2: {
    scopes: 'what applications can ask for',
    mandatory_scope: 'refuse those that ask for nothing',
    provision_key: 'proves that your login page acts for users; random if not set',
    token_expiration: 'seconds for which access tokens are valid; 0: for ever',
    'enable_authorization_code enable_implicit_grant enable_client_credentials enable_password_grant':
      'ways to get a token; at least one',
    accept_http_if_already_terminated: 'accept plain HTTP from a trusted load balancer that ends TLS',
    global_credentials: 'accept tokens that other services have issued',
    auth_header_name: 'header with the token',
    refresh_token_ttl: 'seconds for which refresh tokens are valid; 0: for ever',
    reuse_refresh_token: 'keep a refresh token that was used',
    pkce: 'who needs a `code_challenge`: public clients, no one, or all',
  },
  prometheus: {
    per_consumer: 'by consumer as well',
    status_code_metrics: 'requests by status',
    latency_metrics: 'times in the gateway, in the service and in all',
    bandwidth_metrics: 'bytes in both directions',
    'upstream_health_metrics ai_metrics':
      'no effect: the health of targets is always shown, and there are no AI plugins',
  },
  'proxy-cache': {
    strategy: 'where responses are kept',
    response_code: 'statuses that are cached',
    request_method: 'methods',
    content_type: 'types',
    cache_ttl: 'seconds for which a response is fresh',
    storage_ttl: 'seconds after which it is dropped, even if it is fresh or a client accepts stale ones',
    cache_control:
      "obey `Cache-Control` of clients, and take the time from the service's `Cache-Control`, `Expires` and `Age`",
    ignore_uri_case: 'ignore the case of letters in paths',
    'vary_query_params vary_headers':
      'parameters and further headers that tell responses apart; all parameters if the list is empty or not set',
    response_headers: 'headers that clients get',
    memory: 'no effect',
  },
  'rate-limiting': {
    'second minute hour day month year':
      'requests allowed in each period of the calendar (UTC); at least one is required',
    limit_by: "what has a limit of its own; if a request lacks it, the client's address counts",
    header_name: 'header for `limit_by` `header`',
    path: 'path for `limit_by` `path`',
    error_code: 'status of refusals',
    error_message: 'their text',
    sync_rate: 'seconds between writes to Redis; up to 0, each request is counted there before it passes',
  },
  redirect: {
    status_code: 'status, from 200',
    location: 'URL',
    keep_incoming_path: 'take path and query from the request, and only the origin from `location`',
  },
  'request-size-limiting': {
    allowed_payload_size: 'largest body',
    size_unit: 'its unit; a megabyte has 1,048,576 bytes',
    require_content_length: 'refuse bodies without `Content-Length` that are not chunked',
  },
  'request-termination': {
    status_code: 'status of the response, from 200',
    message: 'text of a JSON body',
    content_type: 'type of `body`',
    body: 'whole body, in place of `message`',
    echo: 'respond with the request as it arrived, and its route',
    trigger: 'header or query parameter; requests without it pass',
  },
  'request-transformer': {
    http_method: 'method',
    remove: 'names to remove',
    rename: '`old:new`',
    replace: '`name:value`, where the name exists; also the path, as `uri`',
    add: '`name:value`, where the name is missing',
    append: '`name:value`, beside any other values',
  },
  'response-ratelimiting': {
    header_name: 'header with the usage',
    limit_by: 'what has a limit of its own',
    block_on_first_violation: 'refuse all requests when one of the limits is reached',
    limits: 'for each name the numbers per `second` to `year`',
  },
  'response-transformer': {
    remove: 'names to remove',
    rename: '`old:new`',
    'replace add append':
      '`name:value`; `json_types` has `string`, `number` or `boolean` for each value in `json`',
  },
  session: {
    secret: 'encrypts the cookie; all nodes have the same',
    storage:
      '`cookie`: a copy of the cookie works after a logout. `kong`: sessions are in Postgres, and end everywhere.',
    audience: 'cookies of other audiences are ignored',
    idling_timeout: 'seconds without a request after which it ends; 0: never',
    rolling_timeout: 'seconds for which a cookie is valid; one that is used is replaced before',
    absolute_timeout: 'seconds after which callers have to log in again',
    stale_ttl: 'seconds for which a replaced cookie works, with `kong`; it is not replaced again',
    cookie_name: 'its name',
    cookie_path: 'paths to which browsers send it',
    cookie_domain: 'domain to which they send it, if not the host alone',
    cookie_same_site: 'whether they send it with requests from other sites',
    'cookie_http_only cookie_secure': 'hide it from scripts; send it over HTTPS alone',
    remember: 'add a second cookie at the login, which outlives the browser',
    remember_cookie_name: 'its name',
    remember_rolling_timeout: 'as `rolling_timeout`',
    remember_absolute_timeout: 'as `absolute_timeout`',
    'response_headers request_headers':
      'facts about the session for clients and services, in `Session-Id` and the like',
    read_body_for_logout: 'look for the parameter of a logout in forms and JSON of up to 1 MiB, too',
    logout_methods: 'methods that can end a session',
    'logout_query_arg logout_post_arg': 'names of the parameter in the query string and in the body',
  },
  'standard-webhooks': {
    secret_v1: 'the key as text, or in base64 with or without `whsec_` before it; `whsec_` alone is refused',
    tolerance_second: "seconds by which the timestamp may differ from the node's clock",
  },
  statsd: {
    host: 'server',
    port: 'its port',
    prefix: 'first part of the names',
    metrics: 'each with `name`, `stat_type`, and `sample_rate` for counters and gauges',
    allow_status_codes: 'ranges such as `200-299`; requests with others are left out',
    udp_packet_size: 'largest datagram in bytes; 0: 1,432',
    use_tcp: 'send over TCP',
    hostname_in_prefix: 'add the host name',
    consumer_identifier_default: 'what metrics call consumers',
    service_identifier_default: 'what they call services',
    workspace_identifier_default: 'no effect: there are no workspaces',
    tag_style: 'send service, route and others as tags of this format, not in the names',
  },
  syslog: {
    log_level: 'least urgent severity that is sent',
    'successful_severity client_errors_severity server_errors_severity':
      'severity of responses below 400, below 500, and of others',
    facility: 'facility',
  },
  'tcp-log': {
    host: 'server',
    port: 'its port',
    tls: 'encrypt the connection',
    tls_sni: 'name that the server gets, if not `host`',
  },
  'udp-log': {
    host: 'server',
    port: 'its port',
  },
}
