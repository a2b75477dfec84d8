// The differences from Kong that a plugin's configuration reveals. docs/reference/kong-differences.md has the
// details, and test/unit/features/kong-differences.test.ts ties each of its entries to a warning.
import { isObject, type Json, type JsonObject, memberAt, stringsIn } from '../../base/json.ts'

/** A difference is a constant text, so that entities can share its warning. Other values are skipped. */
export type Differences = readonly (Json | undefined)[]

const bodyLimit = 'a body larger than proxy.held_body_max is rejected'
const ofPrompts = `form data is rejected, and ${bodyLimit}, regardless of max_request_body_size`
const ofModels = 'an empty body is skipped, a truncated response fails, and patterns and log records differ'
const ofValidators = 'format is not checked, and ambiguous or very complex JSON is rejected'
const ofFunctions =
  'the call waits for all plugins, timeout applies to the whole call, forwarding headers are the ' +
  `gateway's, and ${bodyLimit}`
const ofGrpc =
  'JSON encodes bytes as base64 and large numbers as strings, and errors in trailers reach the client'
const ofSamples = 'sample_rate drops metrics, whereas Kong only marks them'

export const ofCode = "its code runs without nginx, so parts of the PDK and of Lua's libraries differ"

const byPlugin: Readonly<Record<string, (config: JsonObject) => Differences>> = {
  acme: () => ['certificates are ordered immediately, with a new account, and stored in Postgres'],
  'ai-prompt-decorator': ({ llm_format }) => [
    ofPrompts,
    /gemini|bedrock/.test(String(llm_format)) && "the body keeps its llm_format instead of OpenAI's",
  ],
  'ai-prompt-guard': () => [
    ofPrompts,
    'patterns run in RE2 on more fields, and unreadable prompts are rejected',
  ],
  'ai-prompt-template': () => [ofPrompts],
  'ai-proxy': ({ auth, model, logging }) => [
    ofPrompts,
    'only some headers and query parameters are forwarded, and errors and response headers differ',
    (memberAt(auth, ['allow_override']) ||
      !(memberAt(auth, ['header_name']) || memberAt(auth, ['param_name']))) &&
      "the client's key is withheld if an authentication plugin or custom code could have used it",
    memberAt(model, ['options', 'max_tokens']) && "max_tokens no longer raises a request's lower limit",
    memberAt(model, ['options', 'top_k']) &&
      memberAt(model, ['provider']) !== 'llama2' &&
      'top_k is not sent',
    memberAt(model, ['provider']) === 'azure' && "azure_api_version replaces a client's older api-version",
    hasText(model, /\$\(/) && 'a template value can only contain letters, digits and _-.:@/',
    memberAt(logging, ['log_statistics']) &&
      'streams get stream_options unless include_usage is false, and token counts and costs can differ',
    memberAt(logging, ['log_payloads']) && 'payloads are logged as they are sent, up to 256 KiB',
  ],
  'ai-request-transformer': () => [
    ofModels,
    'standard-webhooks and request-termination run before the model',
  ],
  'ai-response-transformer': () => [
    ofModels,
    "the service is called with its own settings, not the plugin's",
    'the model does not see the fields that response-transformer removes or replaces',
  ],
  'aws-lambda': () => [ofFunctions, 'events, error statuses and credential lookup differ slightly'],
  'azure-functions': () => [ofFunctions],
  'basic-auth': () => ['an Authorization header with other text before Basic is rejected'],
  cors: ({ origins, headers }) => [
    hasText(origins, /\*\.|:\*/) && '*. and :* in origins are wildcards, not regular expressions',
    hasText(headers, /^\*$/) && '* in headers also covers Authorization and requests with credentials',
  ],
  datadog: ({ metrics }) => ['the service tag keeps its dots', isSampled(metrics) && ofSamples],
  'grpc-gateway': () => [ofGrpc, 'path values take precedence over body values'],
  'grpc-web': () => [ofGrpc],
  'hmac-auth': () => ['the signed date must be recent, and its time zone is honored'],
  'http-log': ({ http_endpoint }) => [
    hasText(http_endpoint, /\?/) && 'the query string of http_endpoint is sent',
  ],
  jwt: () => ['tokens with padding or crit are rejected'],
  'key-auth': ({ hide_credentials, key_in_header, key_in_query }) => [
    hide_credentials && !(key_in_header && key_in_query) && 'a key is only hidden where the plugin reads it',
  ],
  'ldap-auth': ({ hide_credentials }) => [hide_credentials && 'a rejected password is hidden too'],
  'mtls-auth': () => [
    "a route's hosts also trigger the certificate request, and X-Client-Cert-* is always sent",
  ],
  'oas-validation': () => [ofValidators, 'only the first error is reported'],
  oauth2: ({ anonymous, global_credentials }) => [
    'codes and refresh tokens are checked more strictly, errors differ, and expired tokens are deleted sooner',
    anonymous && !global_credentials && 'a global token passes as the anonymous consumer',
  ],
  'openid-connect': () => [
    "the issuer's certificate is verified by default, and only four auth_methods work",
  ],
  opentelemetry: () => ['all requests are sampled by default, and spans, retries and TLS checks differ'],
  'post-function': () => [ofCode],
  'pre-function': () => [ofCode],
  prometheus: () => ['a node keeps at most 10,000 series, and kong_nginx_timers is missing'],
  'proxy-cache': () => [
    'cache hits wait for all plugins, fewer responses are shared, and writes evict their path',
  ],
  'rate-limiting': ({ policy, month, year }) => [
    policy !== 'local' &&
      'rejected requests and bursts are counted differently, and limits are enforced during an outage',
    (month ?? year) && 'RateLimit-Reset follows the calendar',
  ],
  'request-size-limiting': () => ['an oversized request with Expect gets 413 instead of 417'],
  'request-transformer': (config) => [
    ...ofTransformer(config, 'body'),
    hasText(memberAt(config, ['replace', 'uri']), /\$\(/) && 'a value with .. in replace.uri is rejected',
    hasText([config.add ?? null, config.replace ?? null], /^authorization:.*\$\(/i) &&
      'an empty Authorization is not sent',
  ],
  'request-validator': () => [ofValidators],
  'response-ratelimiting': () => ['negative usage is ignored, and the service gets X-RateLimit-Remaining-*'],
  'response-transformer': (config) => ofTransformer(config, 'json'),
  session: () => [
    'users must log in again, sessions end with their credential, and no default secret is shared',
  ],
  'standard-webhooks': () => ['a timestamp far in the future is rejected'],
  statsd: ({ metrics }) => [
    'packets have several lines and no shdict_usage',
    isSampled(metrics) && ofSamples,
  ],
  syslog: () => ['the logger program must be installed'],
  zipkin: () => ["an attempt's span lasts longer, default_format always applies, and TLS checks differ"],
}

export function findPluginDifferences(name: string, config: JsonObject): Differences {
  const { queue, custom_fields_by_lua, key_names, header_name } = config
  return [
    ...(Object.hasOwn(byPlugin, name) ? (byPlugin[name]?.(config) ?? []) : []),
    /^(?:\w+-log|syslog|loggly)$/.test(name) && 'records omit connection headers such as Connection',
    isObject(queue) && !queue.max_bytes && 'a queue without max_bytes holds 16 MB per worker',
    hasText(custom_fields_by_lua, /./) && "custom_fields_by_lua changes only this plugin's records",
    hasText(key_names ?? config.header_names ?? header_name, /-/) && 'a header name with - does not match _',
  ]
}

function ofTransformer(config: JsonObject, body: 'body' | 'json'): Differences {
  const rules = (part: string, actions = ['remove', 'rename', 'replace', 'add', 'append']) =>
    actions.flatMap((action) => stringsIn(memberAt(config, [action, part])))
  const headers = rules('headers')
  const all = [headers, rules('querystring'), rules(body)]
  const isRepeated = (some: string[]) =>
    new Set(some.map((rule) => rule.split(':')[0]?.toLowerCase())).size < some.length
  const isChained = all.some(isRepeated) || hasText(config.rename, /./)
  const edits = body === 'json' ? 'ETag and Last-Modified change' : 'GET and DELETE get no body'
  return [
    hasText(headers, /^(?:connection|upgrade)(?::|$)/i) && 'rules for Connection and Upgrade have no effect',
    hasText(all, /^[^:]*:$/) && 'a rule without a value sets an empty string',
    (isChained || hasText(headers, /^[^:]*_/)) &&
      'names are matched as written, and rules see the results of earlier ones',
    rules(body).length > 0 && `false counts as present, append keeps old values, ${edits}, and ${bodyLimit}`,
  ]
}

export function hasText(value: Json | undefined, pattern: RegExp): boolean {
  return stringsIn(value).some((text) => pattern.test(text))
}

function isSampled(metrics: Json | undefined): boolean {
  return Array.isArray(metrics) && metrics.some(({ sample_rate }) => (sample_rate ?? 1) < 1)
}
