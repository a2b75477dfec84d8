// The differences from Kong that a plugin's configuration reveals. docs/reference/kong-differences.md has the
// details, and test/unit/features/kong-differences.test.ts ties each of its entries to a warning.
import { isObject, type Json, type JsonObject, memberAt, stringsIn } from '../../base/json.ts'

/**
 * A difference has a constant text, so that entities can share its line. A plain string is a note, and
 * `act` marks a difference that needs action. Falsy values are skipped.
 */
export type Differences = readonly (Json | undefined)[]

/** Marks a difference that can break a typical setup unless the operator acts before the move. */
export function act(text: string): JsonObject {
  return { act: text }
}

const bodyLimit = act(
  'a body larger than proxy.held_body_max is rejected; raise it if you expect such bodies',
)
const promptDifferences = [bodyLimit, 'form data is rejected, and max_request_body_size is ignored']
const aiTransformerDifference =
  'an empty body is skipped, a truncated response fails, and patterns and log records differ'
const newLogin = act('users must log in again')
const serverlessDifferences = [
  bodyLimit,
  'the call waits for all plugins, timeout applies to the whole call, and Troop sets the forwarding headers',
]
const grpcDifference =
  'JSON encodes bytes as base64 and large numbers as strings, and errors in trailers reach the client'
const samplingDifference = act('sample_rate drops metrics, whereas Kong only marks them')

export const luaCodeDifference = act(
  "its code runs without nginx, so parts of the PDK and of Lua's libraries differ",
)

const byPlugin: Readonly<Record<string, (config: JsonObject) => Differences>> = {
  acme: () => ['certificates are ordered immediately, with a new account, and stored in Postgres'],
  'ai-prompt-decorator': ({ llm_format }) => [
    ...promptDifferences,
    /gemini|bedrock/.test(String(llm_format)) && "the body keeps its llm_format instead of OpenAI's",
  ],
  'ai-prompt-guard': () => [
    ...promptDifferences,
    'patterns run in RE2 on more fields, and unreadable prompts are rejected',
  ],
  'ai-prompt-template': () => promptDifferences,
  'ai-proxy': ({ auth, model, logging }) => [
    ...promptDifferences,
    'only some headers and query parameters are forwarded, and errors and response headers differ',
    (memberAt(auth, ['allow_override']) ||
      !(memberAt(auth, ['header_name']) || memberAt(auth, ['param_name']))) &&
      act("the client's key is withheld if an authentication plugin or custom code could have used it"),
    memberAt(model, ['options', 'max_tokens']) && "max_tokens no longer raises a request's lower limit",
    memberAt(model, ['options', 'top_k']) &&
      memberAt(model, ['provider']) !== 'llama2' &&
      'top_k is not sent',
    memberAt(model, ['provider']) === 'azure' && "azure_api_version replaces a client's older api-version",
    hasMatch(model, /\$\(/) && 'a template value can only contain letters, digits and _-.:@/',
    memberAt(logging, ['log_statistics']) &&
      'streams get stream_options unless include_usage is false, and token counts and costs can differ',
    memberAt(logging, ['log_payloads']) && 'payloads are logged as they are sent, up to 256 KiB',
  ],
  'ai-request-transformer': () => [
    aiTransformerDifference,
    'standard-webhooks and request-termination run before the model',
  ],
  'ai-response-transformer': () => [
    aiTransformerDifference,
    "the service is called with its own settings, not the plugin's",
    'the model does not see the fields that response-transformer removes or replaces',
  ],
  'aws-lambda': ({ is_proxy_integration, unhandled_status }) => [
    ...serverlessDifferences,
    !is_proxy_integration &&
      unhandled_status === null &&
      act("a function's error gives 502 instead of 200; set unhandled_status to pass it on"),
    'events, error statuses and credential lookup differ slightly',
  ],
  'azure-functions': () => serverlessDifferences,
  'basic-auth': () => ['an Authorization header with other text before Basic is rejected'],
  cors: ({ origins, headers }) => [
    hasMatch(origins, /\*\.|:\*/) && act('*. and :* in origins are wildcards, not regular expressions'),
    hasMatch(headers, /^\*$/) && act('* in headers also covers Authorization and requests with credentials'),
  ],
  datadog: ({ metrics }) => ['the service tag keeps its dots', isSampled(metrics) && samplingDifference],
  'grpc-gateway': () => [
    grpcDifference,
    'path values take precedence over body values',
    act('pages on other origins need the cors plugin'),
  ],
  'grpc-web': () => [grpcDifference],
  'hmac-auth': () => ['a signed digest must match the body, and the signed date must be recent'],
  'http-log': ({ http_endpoint }) => [
    hasMatch(http_endpoint, /\?/) && 'the query string of http_endpoint is sent',
  ],
  jwt: (config) => ['tokens with padding or crit are rejected', preflightDifference(config)],
  'key-auth': ({ hide_credentials, key_in_header, key_in_query, ...config }) => [
    hide_credentials && !(key_in_header && key_in_query) && 'a key is only hidden where the plugin reads it',
    preflightDifference(config),
  ],
  'ldap-auth': ({ hide_credentials }) => [hide_credentials && 'a rejected password is hidden too'],
  'mtls-auth': () => [
    "a route's hosts also trigger the certificate request, and X-Client-Cert-* is always sent",
  ],
  'oas-validation': (config) => [...validatorDifferences(config), 'only the first error is reported'],
  oauth2: ({ anonymous, global_credentials, enable_client_credentials }) => [
    'codes and refresh tokens are checked more strictly, errors differ, and expired tokens are deleted sooner',
    enable_client_credentials && 'public applications cannot use client_credentials',
    anonymous && !global_credentials && 'a global token passes as the anonymous consumer',
  ],
  oidc: ({ bearer_only }) => [bearer_only !== 'yes' && newLogin],
  'openid-connect': ({ auth_methods, client_id }) => [
    hasMatch(auth_methods, /^session$/) && hasMatch(client_id, /./) && newLogin,
    'only four auth_methods work, and sessions are stored in Postgres',
  ],
  opentelemetry: ({ sampling_rate }) => [
    sampling_rate === null && act('all requests are sampled by default; set sampling_rate to sample fewer'),
    'spans and retries differ',
  ],
  'post-function': () => [luaCodeDifference],
  'pre-function': () => [luaCodeDifference],
  prometheus: () => ['a node keeps at most 10,000 series, and kong_nginx_timers is missing'],
  'proxy-cache': () => [
    'cache hits wait for all plugins, fewer responses are shared, and writes evict their path',
  ],
  'rate-limiting': ({ policy, fault_tolerant, month, year }) => [
    policy !== 'local' && 'rejected requests and bursts are counted differently',
    policy !== 'local' && fault_tolerant && 'limits are still enforced during a Postgres or Redis outage',
    (month ?? year) && 'RateLimit-Reset follows the calendar',
  ],
  'request-size-limiting': () => ['an oversized request with Expect gets 413 instead of 417'],
  'request-transformer': (config) => [
    ...transformerDifferences(config, 'body'),
    hasMatch(
      Object.values(config).map((rules) => memberAt(rules, ['headers']) ?? null),
      /-/,
    ) && "a client's x_name does not reach the service if a rule concerns X-Name",
    hasMatch(memberAt(config, ['replace', 'uri']), /\$\(/) && 'a value with .. in replace.uri is rejected',
    hasMatch([config.add ?? null, config.replace ?? null], /^authorization:.*\$\(/i) &&
      'an empty Authorization is not sent',
  ],
  'request-validator': validatorDifferences,
  'response-ratelimiting': () => ['negative usage is ignored, and the service gets X-RateLimit-Remaining-*'],
  'response-transformer': (config) => transformerDifferences(config, 'json'),
  session: () => [
    newLogin,
    'a session ends at a logout, and when its credential or token is deleted or expires',
    "the service does not get the session's cookies",
  ],
  'standard-webhooks': () => ['a timestamp that is far in the future or fractional is rejected'],
  statsd: ({ metrics }) => [
    'packets have several lines and no shdict_usage',
    isSampled(metrics) && samplingDifference,
  ],
  syslog: () => [act('the logger program must be installed')],
  zipkin: () => ["an attempt's span lasts longer, and default_format always applies"],
}

export function findPluginDifferences(name: string, config: JsonObject): Differences {
  const { queue, custom_fields_by_lua, key_names, header_name } = config
  return [
    ...(Object.hasOwn(byPlugin, name) ? (byPlugin[name]?.(config) ?? []) : []),
    /^(?:\w+-log|syslog|loggly)$/.test(name) && 'records omit connection headers such as Connection',
    isObject(queue) && !queue.max_bytes && 'a queue without max_bytes holds 16 MB per worker',
    hasMatch(custom_fields_by_lua, /./) && "custom_fields_by_lua changes only this plugin's records",
    hasMatch(custom_fields_by_lua, /\breturn\s+nil\b/) &&
      act('other loggers still record the fields that custom_fields_by_lua removes; repeat it in each one'),
    hasMatch(key_names ?? config.header_names ?? header_name, /-/) && 'a header name with - does not match _',
  ]
}

function validatorDifferences(config: JsonObject): Differences {
  return [
    // The api_spec of oas-validation can be percent-encoded.
    hasMatch(config, /(?:\b|%[\dA-Fa-f]{2})format\b/) &&
      act('format is not checked, so invalid values reach the service; use pattern instead'),
    'ambiguous or very complex JSON is rejected, and keys are checked in any letter case',
  ]
}

function preflightDifference({ run_on_preflight }: JsonObject): string | false {
  return run_on_preflight === false && 'an OPTIONS request is checked if it would leave with another method'
}

function transformerDifferences(config: JsonObject, body: 'body' | 'json'): Differences {
  const rules = (part: string, actions = ['remove', 'rename', 'replace', 'add', 'append']) =>
    actions.flatMap((action) => stringsIn(memberAt(config, [action, part])))
  const headers = rules('headers')
  const all = [headers, rules('querystring'), rules(body)]
  const isRepeated = (ruleList: string[]) =>
    new Set(ruleList.map((rule) => rule.split(':')[0]?.toLowerCase())).size < ruleList.length
  const isChained = all.some(isRepeated) || hasMatch(config.rename, /./)
  const hasBodyRule = (...actions: string[]) => rules(body, actions).length > 0
  const editsBody = rules(body).length > 0
  return [
    hasMatch(headers, /^(?:connection|upgrade)(?::|$)/i) &&
      act('rules for Connection and Upgrade have no effect'),
    hasMatch(all, /^[^:]*:$/) && 'a rule without a value sets an empty string',
    (isChained || hasMatch(headers, /^[^:]*_/)) &&
      'names are matched as written, and rules see the results of earlier ones',
    editsBody && bodyLimit,
    editsBody && body === 'json' && 'ETag and Last-Modified change',
    hasBodyRule('add', 'append') && body === 'body' && 'GET and DELETE get no body',
    hasBodyRule('rename', 'replace', 'add', 'append') && 'a JSON field that is false counts as present',
    hasBodyRule('append') && "append keeps a JSON field's old value",
  ]
}

export function hasMatch(value: Json | undefined, pattern: RegExp): boolean {
  return stringsIn(value).some((text) => pattern.test(text))
}

function isSampled(metrics: Json | undefined): boolean {
  return Array.isArray(metrics) && metrics.some(({ sample_rate }) => (sample_rate ?? 1) < 1)
}
