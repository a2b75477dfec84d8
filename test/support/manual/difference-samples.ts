// Covers each entry of docs/reference/kong-differences.md, identified by a phrase from its text. Each entry
// has either a sample entity that the import reports, or a reason why no stored entity can reveal the
// difference.
import type { JsonObject } from '../../../src/base/json.ts'
import { kongConfigs } from '../node/kong-rows.ts'
import { validatorConfigs } from '../plugins/validator-configs.ts'

type Sample = readonly [entity: string, fields: JsonObject]

function plugin(name: string, config: JsonObject = {}, fields: JsonObject = {}): Sample {
  return ['plugins', { name, config: { ...kongConfigs['3.9'][name], ...config }, ...fields }]
}

const id = '5f0c1b7e-3a52-4c1d-9e6b-7d2a8c4f1e90'
const route = (fields: JsonObject): Sample => ['routes', fields]
const service = (protocol: string, fields = {}): Sample => [
  'services',
  { host: 'a.test', protocol, ...fields },
]
const upstream = (fields: JsonObject): Sample => ['upstreams', { name: 'pool', ...fields }]
const target = (weight: number): Sample => ['targets', { upstream_id: id, target: 'a.test:80', weight }]
const edits = (config: JsonObject) => plugin('request-transformer', config)
const model = (options: JsonObject, provider = 'openai') =>
  plugin('ai-proxy', { model: { provider, options } })
const passive = upstream({ healthchecks: { passive: { unhealthy: { tcp_failures: 1 } } } })
const hashing = (hash_on_header: string) =>
  upstream({ algorithm: 'consistent-hashing', hash_on: 'header', hash_on_header })
const azure = { azure_instance: 'i', azure_deployment_id: 'd' }
const issuer = { issuer: 'https://a.test', auth_methods: ['bearer'], audience_required: ['a'] }

/** An entity, a part of its warning or error, and the phrases of the entries that this covers. */
export const reported: readonly (readonly [Sample, finding: string, ...phrases: string[]])[] = [
  [service('https'), 'tls_verify is not set', 'verifies the certificates of services'],
  [
    model({ upstream_url: 'https://llm.internal/v1' }),
    'certificate of upstream_url',
    'verifies the certificates of services',
  ],
  [service('grpc'), 'write_timeout', '`write_timeout` has no effect', 'gRPC clients receive'],
  [route({ paths: ['~/(?x)a'] }), 'paths', 'Regular expressions run in RE2'],
  [route({ paths: ['/'], sources: [{ port: 9 }] }), 'sources', 'cannot have `sources`'],
  [route({ paths: ['~/a'], regex_priority: -1 }), 'higher regex_priority', '`regex_priority` is below 0'],
  [
    route({ paths: ['/'], hosts: ['a'], methods: ['GET'], headers: { a: ['b'] } }),
    'four or more',
    'four or more',
  ],
  [route({ paths: ['/'], hosts: [] }), 'empty hosts list', '`hosts: []`'],
  [route({ paths: ['~/(a)|/b'] }), 'each alternative', 'has alternatives'],
  [route({ expression: 'net.dst.port == 9' }), "listener's port", '`net.dst.port`'],
  [route({ expression: 'http.path =^ "/a"' }), 'strip_path', '`strip_path` removes nothing'],
  [route({ paths: ['/'], protocols: ['http'] }), 'HTTPS requests match', '`protocols: [http]`'],
  [route({ protocols: ['tcp'], destinations: [{ port: 9 }] }), 'must match', 'address conditions'],
  [route({ snis: ['a.test'] }), '421', '| 421 |'],
  [passive, 'one failure per request', 'at most one failure', 'count a refused connection'],
  [passive, 'trial requests', 'a trial request'],
  [upstream({ healthchecks: { active: { healthy: { interval: 5 } } } }), 'probes', 'send probes'],
  [upstream({ algorithm: 'latency' }), 'open requests', "a target's open requests"],
  [hashing('X-User'), 'is hashed', '`hash_on_header`'],
  [hashing('user'), 'different targets', 'With consistent hashing', "an upstream's `hash_on`"],
  [target(0), 'weight 0', 'weight 0'],
  [['jwt_secrets', { consumer_id: id, secret: '$SECRET_KEY' }], 'placeholder', 'unknown YAML tags'],
  [plugin('file-log', { path: 'a.log' }), 'path', 'Values that cannot work'],
  [
    plugin('ip-restriction', {}, { protocols: ['tcp'] }),
    'also runs on HTTP requests',
    'list only stream protocols',
  ],
  [
    plugin('ip-restriction', {}, { protocols: ['tcp'], service_id: id }),
    "also runs on the service's HTTP requests",
  ],
  [plugin('key-auth', { key_names: ['X-Team'] }), 'does not match _', 'A configured header name'],
  [edits({ add: { headers: ['X-Team:a'] } }), "client's x_name", 'A configured header name'],
  [plugin('jwt', { run_on_preflight: false }), 'OPTIONS request', '`run_on_preflight: false`'],
  [plugin('pre-function'), 'without nginx', '`ssl.https`', 'ai_namespaced_ctx'],
  [plugin('key-auth', { hide_credentials: true, key_in_query: false }), 'only hidden', '**key-auth** with'],
  [plugin('hmac-auth'), 'signed date', 'signed date is old', 'time zone offset'],
  [plugin('basic-auth'), 'before Basic', '**basic-auth** rejects'],
  [plugin('jwt'), 'expired tokens', '**jwt** always checks'],
  [plugin('hmac-auth'), 'must cover date', '**hmac-auth** requires'],
  [plugin('oauth2', { enable_client_credentials: true }), 'public applications', '**oauth2** denies'],
  [
    plugin('openid-connect', { issuer: issuer.issuer, client_id: ['a'] }),
    'audience_required',
    '**openid-connect** and **oidc** accept',
  ],
  [plugin('cors', { credentials: true }), 'list the origins', '**cors** requires'],
  [plugin('jwt'), 'padding', '**jwt** rejects'],
  [plugin('oauth2'), 'more strictly', '**oauth2** rejects', '**oauth2** returns'],
  [plugin('oauth2', { anonymous: 'guest' }), 'global token', '**oauth2** with `anonymous`'],
  [plugin('ldap-auth', { hide_credentials: true }), 'rejected password', '**ldap-auth** with'],
  [plugin('session'), 'log in again', 'must log in again', '**session** ends', '**session** without'],
  [plugin('openid-connect', issuer), 'auth_methods', '[openid-connect]'],
  [plugin('mtls-auth', { ca_certificates: [id] }), 'X-Client-Cert', '[mtls-auth]'],
  [plugin('request-validator', { body_schema: '[]' }), 'very complex JSON', '[request-validator]'],
  [
    plugin('oas-validation', validatorConfigs({})['oas-validation']),
    'first error',
    '**oas-validation** reports',
  ],
  [
    plugin('rate-limiting', { policy: 'cluster' }),
    'bursts',
    '**rate-limiting** is exact',
    '**rate-limiting** has',
  ],
  [plugin('rate-limiting', { month: 9 }), 'calendar'],
  [plugin('response-ratelimiting'), 'negative usage', 'negative usage'],
  [plugin('request-size-limiting'), '417', '**request-size-limiting** returns'],
  [plugin('cors', { origins: ['https://*.a.test'] }), 'wildcards', '**cors** interprets'],
  [plugin('cors', { headers: ['*'] }), 'Authorization', 'In **cors**'],
  [plugin('proxy-cache'), 'fewer responses', 'fewer hits', 'cache hits wait'],
  [edits({ remove: { headers: ['Upgrade'] } }), 'no effect', 'rules for the headers'],
  [edits({ remove: { body: ['a'] } }), 'cannot read', 'decompresses gzip'],
  [
    plugin('response-transformer', { remove: { json: ['a'] } }),
    'malformed JSON',
    '502 for a malformed object',
  ],
  [plugin('mtls-auth', { ca_certificates: [id] }), 'causes a 503', 'unusable revocation data'],
  [edits({ add: { headers: ['X-Debug:'] } }), 'empty string', 'rule without a value'],
  [edits({ add: { headers: ['x_a:1'] } }), 'as written', 'names in their rules'],
  [edits({ remove: { headers: ['a'] }, add: { headers: ['A:1'] } }), 'earlier ones', 'Each transformer rule'],
  [edits({ add: { body: ['a:1'] } }), 'get no body', 'does not add a body', 'reads in full'],
  [edits({ add: { headers: ['Authorization:$(headers.a)'] } }), 'empty Authorization', 'does not add a body'],
  [edits({ replace: { uri: '/$(headers.a)' } }), 'replace.uri', '`replace.uri`'],
  [plugin('response-transformer', { append: { json: ['a:1'] } }), 'ETag', 'loses `Last-Modified`'],
  [
    plugin('ai-prompt-guard'),
    'RE2 on more fields',
    'its patterns in RE2',
    'could interpret differently',
    'The `deny_patterns`',
  ],
  [plugin('ai-prompt-template'), 'max_request_body_size', '**ai-prompt-template** ignore'],
  [plugin('ai-prompt-decorator'), 'form data', '**ai-prompt-decorator** return 400'],
  [plugin('ai-prompt-decorator', { llm_format: 'gemini' }), 'llm_format'],
  [model({}, 'gemini'), 'untranslated', 'calls OpenAI-compatible endpoints'],
  [
    plugin('ai-proxy'),
    'only some headers',
    'only some headers',
    'ai-proxy drops',
    'Three error messages',
    'does not compress',
    'with POST',
  ],
  [plugin('ai-proxy'), 'form data', 'ai-proxy ignores', 'ai-proxy accepts a body'],
  [plugin('ai-proxy', { auth: null }), "client's key is withheld", 'own key'],
  [plugin('ai-proxy', { auth: { allow_override: true } }), "client's key is withheld"],
  [model({ max_tokens: 9 }), 'max_tokens', '`model.options.max_tokens`'],
  [model({ top_k: 9 }), 'top_k', '`model.options.top_k`'],
  [model({ upstream_url: 'http://a.test/$(headers.a)' }), 'template', 'an ai-proxy template'],
  [model(azure, 'azure'), 'api-version', 'older `api-version`'],
  [plugin('ai-proxy', { logging: { log_statistics: true } }), 'stream_options', 'For a streamed response'],
  [plugin('ai-proxy', { logging: { log_payloads: true } }), '256 KiB', '`logging.log_payloads`'],
  [plugin('ai-request-transformer'), 'empty body', 'skip empty bodies'],
  [plugin('ai-request-transformer'), 'before the model'],
  [plugin('ai-response-transformer'), 'own settings', 'its usual path', 'A Lua `body_filter`'],
  [plugin('ai-response-transformer'), 'does not see', 'both before and after'],
  [plugin('grpc-web'), 'base64', 'bytes in JSON'],
  [
    plugin('http-log', { http_endpoint: 'https://logs.test' }),
    "receiver's certificate",
    "receivers' certificates",
  ],
  [plugin('azure-functions', { https_verify: false, https: true }), 'https_verify', '`verify_ldap_host`'],
  [plugin('aws-lambda', { unhandled_status: null }), 'gives 502', '**aws-lambda** never returns'],
  [plugin('grpc-gateway'), 'need the cors plugin', '**grpc-gateway** leaves'],
  [plugin('session'), "does not get the session's cookies", '**session** removes'],
  [plugin('grpc-gateway'), 'path values', '**grpc-gateway** uses'],
  [plugin('standard-webhooks'), 'future', '**standard-webhooks** rejects'],
  [plugin('acme'), 'ordered immediately', '**acme** orders', '**acme** keeps'],
  [
    plugin('acme', { storage: 'kong', test_http_challenge_flow: true }),
    'test_http_challenge_flow',
    '**acme** requires',
  ],
  [
    plugin('aws-lambda', { host: 'lambda.internal', disable_https: false }),
    'config.host',
    '**aws-lambda** verifies',
  ],
  [
    plugin('aws-lambda'),
    'differ slightly',
    'IMDSv2',
    '**aws-lambda** preserves',
    '**aws-lambda** passes',
    '**aws-lambda** takes',
  ],
  [
    plugin('azure-functions'),
    'waits for all plugins',
    '`skip_large_bodies`',
    'as coming from the service',
    'limits the whole call',
    'same headers as a service',
  ],
  [
    plugin('azure-functions', { apikey: '{vault://env/absent-key}' }),
    'no valid value',
    'continue unprotected',
  ],
  [plugin('opentelemetry'), 'sampled', '**opentelemetry** sends spans', '**opentelemetry** creates'],
  [plugin('zipkin'), 'span lasts', 'In **zipkin**'],
  [plugin('prometheus'), '10,000', '10,000 series'],
  [
    plugin('statsd', { metrics: [{ name: 'request_count', stat_type: 'counter', sample_rate: 0.5 }] }),
    'drops metrics',
    'fraction of metrics',
  ],
  [plugin('statsd'), 'several lines', '**statsd** puts', '`shdict_usage`'],
  [plugin('datadog'), 'dots', '**datadog** keeps'],
  [plugin('http-log', { http_endpoint: 'http://a.test/?a' }), 'query', '**http-log** includes'],
  [plugin('http-log'), '16 MB', '`queue` of unsent'],
  [plugin('syslog'), 'logger', '**syslog** requires'],
  [plugin('tcp-log'), 'connection headers'],
  [
    plugin('tcp-log', { custom_fields_by_lua: { a: 'return 1' } }),
    'only this plugin',
    'made by `custom_fields_by_lua`',
  ],
]

/** Entities that resemble a sample with a difference, but must not be reported. */
export const unaffected: readonly Sample[] = [
  service('http'),
  service('https', { tls_verify: true }),
  route({ paths: ['~/(a|b)[|]\\|', '/c|d'], hosts: ['a'], methods: ['GET'] }),
  route({ paths: ['/'], regex_priority: 9 }),
  route({ expression: 'http.path ^= "/a"' }),
  upstream({}),
  target(1),
  plugin('key-auth', { hide_credentials: true }),
  plugin('jwt', {}, { enabled: false }),
  plugin('cors', { origins: ['*'] }),
  plugin('rate-limiting', { policy: 'local' }),
  edits({ add: { headers: ['A:a_b:'] }, remove: { headers: ['B'] } }),
]

/** The phrases of the entries without a sample, grouped by the reason why they have none. */
export const unsampled: Readonly<Record<string, readonly string[]>> = {
  'it needs several rows, and kong-import.test.ts has its warning': [
    'rejects all connections',
    'only workspace',
  ],
  'it concerns nodes or their settings': [
    'In hybrid mode',
    'No data plane can be added',
    '`proxy_protocol`',
    'SIGTERM lets',
    'A data plane that has stopped',
  ],
  'it concerns clients of the Admin API': [
    'keeps a `path` beside its `url`',
    'only a later `expires_at`',
    'The Admin API requires',
    '`POST /config` returns',
    '`POST /status/ready`',
    '`configuration_hash`',
    'A write to the Admin API',
    'PUT under a different parent',
    'argon2id',
    'Targets are listed',
    'Nested lists',
    '32 levels',
    '`/rbac/users`',
    'Some Admin API errors',
  ],
  'it applies to every route or service': [
    'headers from clients are dropped',
    'With `request_buffering`',
    '`Server` and `Via`',
    '512 KiB of the body',
    'a fifth of',
  ],
  'it matters only if the server compares the two names': ['does not change [the SNI'],
  'it changes a default, and stored rows have their value': ['`hide_credentials` defaults to'],
  'Kong already rejects or misroutes these requests': ['differ only in `protocols`'],
  'it applies to every logging plugin': ['Log records have `REDACTED`', 'During a backlog'],
  'it depends on DNS': ['The SRV records for a service', 'expired DNS answer', 'at most 30 seconds'],
  'it depends on an unusual request or response': [
    'An exception in a JavaScript plugin',
    'that the matched route lacks',
    'One value of a repeated header',
    'a trailing dot',
    'encoded line break',
    'an absolute URL',
    'would belong to another route',
    'method is unknown',
    'has no colon',
    'non-ASCII bytes',
    '| 417 |',
    '| 502 |',
    '| 505 |',
    '| 508 |',
    'multiple `X-Forwarded-For` lines',
    'A control character',
    'opens a WebSocket',
    'ends with a reset',
  ],
}
