// The differences from Kong that a plugin's configuration reveals. docs/reference/kong-differences.md has the
// details, and test/unit/features/kong-differences.test.ts ties each of its entries to a warning.
import { isObject, type Json, type JsonObject, memberAt, stringsIn } from '../../base/json.ts'

/** A difference is a constant string, so that entities can share its warning. Other values are skipped. */
export type Differences = readonly (Json | undefined)[]

const bodyLimit = 'a body larger than proxy.held_body_max is rejected'
const promptPluginDifference = `form data is rejected, and ${bodyLimit}, regardless of max_request_body_size`
const aiTransformerDifference =
  'an empty body is skipped, a truncated response fails, and patterns and log records differ'
const validatorDifference = 'format is not checked, and ambiguous or very complex JSON is rejected'
const serverlessDifference =
  'the call waits for all plugins, timeout applies to the whole call, forwarding headers are the ' +
  `gateway's, and ${bodyLimit}`
const grpcDifference =
  'JSON encodes bytes as base64 and large numbers as strings, and errors in trailers reach the client'
const samplingDifference = 'sample_rate drops metrics, whereas Kong only marks them'

export const luaCodeDifference =
  "its code runs without nginx, so parts of the PDK and of Lua's libraries differ"

const byPlugin: Readonly<Record<string, (config: JsonObject) => Differences>> = {
  acme: () => ['certificates are ordered immediately, with a new account, and stored in Postgres'],
  'ai-prompt-decorator': ({ llm_format }) => [
    promptPluginDifference,
    /gemini|bedrock/.test(String(llm_format)) && "the body keeps its llm_format instead of OpenAI's",
  ],
  'ai-prompt-guard': () => [
    promptPluginDifference,
    'patterns run in RE2 on more fields, and unreadable prompts are rejected',
  ],
  'ai-prompt-template': () => [promptPluginDifference],
  'ai-proxy': ({ auth, model, logging }) => [
    promptPluginDifference,
    'only some headers and query parameters are forwarded, and errors and response headers differ',
    (memberAt(auth, ['allow_override']) ||
      !(memberAt(auth, ['header_name']) || memberAt(auth, ['param_name']))) &&
      "the client's key is withheld if an authentication plugin or custom code could have used it",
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
  'aws-lambda': () => [serverlessDifference, 'events, error statuses and credential lookup differ slightly'],
  'azure-functions': () => [serverlessDifference],
  'basic-auth': () => ['an Authorization header with other text before Basic is rejected'],
  cors: ({ origins, headers }) => [
    hasMatch(origins, /\*\.|:\*/) && '*. and :* in origins are wildcards, not regular expressions',
    hasMatch(headers, /^\*$/) && '* in headers also covers Authorization and requests with credentials',
  ],
  datadog: ({ metrics }) => ['the service tag keeps its dots', isSampled(metrics) && samplingDifference],
  'grpc-gateway': () => [grpcDifference, 'path values take precedence over body values'],
  'grpc-web': () => [grpcDifference],
  'hmac-auth': () => ['the signed date must be recent, and its time zone is honored'],
  'http-log': ({ http_endpoint }) => [
    hasMatch(http_endpoint, /\?/) && 'the query string of http_endpoint is sent',
  ],
  jwt: () => ['tokens with padding or crit are rejected'],
  'key-auth': ({ hide_credentials, key_in_header, key_in_query }) => [
    hide_credentials && !(key_in_header && key_in_query) && 'a key is only hidden where the plugin reads it',
  ],
  'ldap-auth': ({ hide_credentials }) => [hide_credentials && 'a rejected password is hidden too'],
  'mtls-auth': () => [
    "a route's hosts also trigger the certificate request, and X-Client-Cert-* is always sent",
  ],
  'oas-validation': () => [validatorDifference, 'only the first error is reported'],
  oauth2: ({ anonymous, global_credentials }) => [
    'codes and refresh tokens are checked more strictly, errors differ, and expired tokens are deleted sooner',
    anonymous && !global_credentials && 'a global token passes as the anonymous consumer',
  ],
  'openid-connect': () => [
    "the issuer's certificate is verified by default, and only four auth_methods work",
  ],
  opentelemetry: () => ['all requests are sampled by default, and spans, retries and TLS checks differ'],
  'post-function': () => [luaCodeDifference],
  'pre-function': () => [luaCodeDifference],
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
    ...transformerDifferences(config, 'body'),
    hasMatch(memberAt(config, ['replace', 'uri']), /\$\(/) && 'a value with .. in replace.uri is rejected',
    hasMatch([config.add ?? null, config.replace ?? null], /^authorization:.*\$\(/i) &&
      'an empty Authorization is not sent',
  ],
  'request-validator': () => [validatorDifference],
  'response-ratelimiting': () => ['negative usage is ignored, and the service gets X-RateLimit-Remaining-*'],
  'response-transformer': (config) => transformerDifferences(config, 'json'),
  session: () => [
    'users must log in again, sessions end with their credential, and no default secret is shared',
  ],
  'standard-webhooks': () => ['a timestamp far in the future is rejected'],
  statsd: ({ metrics }) => [
    'packets have several lines and no shdict_usage',
    isSampled(metrics) && samplingDifference,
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
    hasMatch(custom_fields_by_lua, /./) && "custom_fields_by_lua changes only this plugin's records",
    hasMatch(key_names ?? config.header_names ?? header_name, /-/) && 'a header name with - does not match _',
  ]
}

function transformerDifferences(config: JsonObject, body: 'body' | 'json'): Differences {
  const rules = (part: string, actions = ['remove', 'rename', 'replace', 'add', 'append']) =>
    actions.flatMap((action) => stringsIn(memberAt(config, [action, part])))
  const headers = rules('headers')
  const all = [headers, rules('querystring'), rules(body)]
  const isRepeated = (ruleList: string[]) =>
    new Set(ruleList.map((rule) => rule.split(':')[0]?.toLowerCase())).size < ruleList.length
  const isChained = all.some(isRepeated) || hasMatch(config.rename, /./)
  const edits = body === 'json' ? 'ETag and Last-Modified change' : 'GET and DELETE get no body'
  return [
    hasMatch(headers, /^(?:connection|upgrade)(?::|$)/i) && 'rules for Connection and Upgrade have no effect',
    hasMatch(all, /^[^:]*:$/) && 'a rule without a value sets an empty string',
    (isChained || hasMatch(headers, /^[^:]*_/)) &&
      'names are matched as written, and rules see the results of earlier ones',
    rules(body).length > 0 && `false counts as present, append keeps old values, ${edits}, and ${bodyLimit}`,
  ]
}

export function hasMatch(value: Json | undefined, pattern: RegExp): boolean {
  return stringsIn(value).some((text) => pattern.test(text))
}

function isSampled(metrics: Json | undefined): boolean {
  return Array.isArray(metrics) && metrics.some(({ sample_rate }) => (sample_rate ?? 1) < 1)
}
