// The routes of the mixed load: each protocol, and each shipped plugin that holds bodies or queues records.
import { createHash, createHmac, type Hash } from 'node:crypto'
import { devNull } from 'node:os'
import { join } from 'node:path'
import type { JsonObject } from '../../../src/base/json.ts'
import { lambdaAt } from '../../support/plugins/aws-environment.ts'
import { signatureOf, signingHeader } from '../../support/plugins/signing.ts'
import { validatorConfigs } from '../../support/plugins/validator-configs.ts'
import { bodyOf, grpcMessageOf, type Order } from './payload.ts'
import type { Transfer } from './transfer.ts'

export interface MixedRoute {
  readonly name: string
  readonly plugins?: readonly { readonly name: string; readonly config: JsonObject }[]
  /** Its share of the transfers, relative to the other routes. Default: 1. */
  readonly weight?: number
  /** Default: the service for HTTP. */
  readonly url?: string
  readonly fields?: JsonObject
  /** The path below that of the route. */
  readonly path?: string
  /** Default: any version of HTTP. */
  readonly protocol?: Transfer['protocol']
  /** Its requests may lack a body. */
  readonly takesGet?: true
  /** Larger bodies fail on this route at any load. */
  readonly bytesMax?: number
  /** The response contains the request's payload. */
  readonly echoes?: true
  /** Default: the transfer's instructions (`Order`), wrapped in an AI prompt. */
  readonly body?: (order: Order) => Buffer[]
  readonly headers?: (body: readonly Buffer[], order: Order) => Record<string, string>
}

/** The addresses of the mocks, which are all on 127.0.0.1. */
export interface Mocks {
  readonly port: number
  readonly grpcUrl: string
  readonly issuerUrl: string
  readonly udpPort: number
  readonly deadPorts: Readonly<Record<'http' | 'tcp', number>>
}

/** The name of the only consumer, and its secret. */
export const caller = 'ann'

const host = '127.0.0.1'

export function mixOf(mocks: Mocks): MixedRoute[] {
  return [
    ...protocols(mocks),
    ...transformerRoutes(),
    ...securityRoutes(mocks),
    ...models(mocks),
    ...functions(mocks),
    ...logs(mocks),
  ]
}

function withPlugin(name: string, config: JsonObject, more: Partial<MixedRoute> = {}): MixedRoute {
  return { name, plugins: [{ name, config }], ...more }
}

function protocols({ port, grpcUrl }: Mocks): MixedRoute[] {
  const unbuffered = { request_buffering: false, response_buffering: false }
  const message = (order: Order) => grpcMessageOf(order, 'requestBytes')
  return [
    { name: 'buffered', weight: 10, takesGet: true },
    { name: 'unbuffered', weight: 4, takesGet: true, fields: unbuffered },
    { name: 'events', weight: 2, takesGet: true, path: 'stream' },
    { name: 'websocket', weight: 2, protocol: 'websocket' },
    { name: 'tcp', weight: 2, takesGet: true, protocol: 'tcp', url: `tcp://${host}:${port}` },
    {
      name: 'grpc',
      weight: 2,
      url: grpcUrl,
      protocol: 'http2',
      fields: { protocols: ['grpcs'], strip_path: false },
      path: 'call',
      body: message,
      headers: () => ({ 'content-type': 'application/grpc', te: 'trailers' }),
    },
    withPlugin(
      'grpc-web',
      {},
      {
        url: grpcUrl,
        path: 'call',
        body: message,
        headers: () => ({ 'content-type': 'application/grpc-web' }),
      },
    ),
    withPlugin(
      'grpc-gateway',
      { proto: join(import.meta.dirname, 'texts.proto') },
      { url: grpcUrl, path: 'call', body: (order) => bodyOf(order, 'requestBytes', '{"text":"$"}') },
    ),
  ]
}

function transformerRoutes(): MixedRoute[] {
  const takesGet = true
  const copyRequest = 'kong.service.request.set_raw_body(assert(kong.request.get_raw_body()) .. " ")'
  const copyResponse =
    'local body = kong.response.get_raw_body() if body then kong.response.set_raw_body(body) end'
  const encodings = ['gzip', 'br', 'zstd']
  return [
    withPlugin('request-transformer', { add: { body: ['added:1'] } }),
    withPlugin('response-transformer', { add: { json: ['added:1'] } }, { takesGet }),
    withPlugin('proxy-cache', { strategy: 'memory', request_method: ['GET', 'POST'] }, { takesGet }),
    withPlugin(
      'compression',
      {},
      { takesGet, headers: (_, { offset }) => ({ 'accept-encoding': encodings[offset % 3] as string }) },
    ),
    withPlugin('request-termination', { status_code: 200, echo: true }, { echoes: true }),
    withPlugin('pre-function', { access: [copyRequest] }),
    withPlugin('post-function', { body_filter: [copyResponse] }, { takesGet }),
  ]
}

/** A request without credentials makes a plugin search the body for them. It then passes as anonymous. */
function securityRoutes({ issuerUrl }: Mocks): MixedRoute[] {
  const anonymous = caller
  return [
    withPlugin('key-auth', { key_in_body: true, anonymous }),
    withPlugin('oauth2', { enable_client_credentials: true, anonymous }),
    withPlugin(
      'openid-connect',
      { issuer: issuerUrl, auth_methods: ['bearer'], audience_required: ['gateway'], anonymous },
      {
        body: (order) => bodyOf(order, 'requestBytes', 'text=$'),
        headers: () => ({ 'content-type': 'application/x-www-form-urlencoded' }),
      },
    ),
    withPlugin('session', { read_body_for_logout: true }),
    withPlugin('hmac-auth', { validate_request_body: true }, { headers: signedWithDigest }),
    withPlugin('standard-webhooks', { secret_v1: caller }, { headers: signedWebhook }),
    ...Object.entries(validatorConfigs({ required: ['messages'] })).map(([name, config]) =>
      withPlugin(name, config),
    ),
    withPlugin('request-size-limiting', { allowed_payload_size: 1 }),
    withPlugin('response-ratelimiting', { limits: { units: { year: 1e9 } }, policy: 'local' }),
  ]
}

function models({ port }: Mocks): MixedRoute[] {
  const modelAt = (path: string) => ({
    route_type: 'llm/v1/chat',
    auth: { header_name: 'Authorization', header_value: 'Bearer hush' },
    model: { provider: 'openai', name: 'small', options: { upstream_url: `http://${host}:${port}${path}` } },
  })
  // The transformers limit the response of their model.
  const bytesMax = 1_000_000
  const logging = { log_statistics: true, log_payloads: true }
  const streamed = '{"stream":true,"messages":[{"role":"user","content":"$"}]}'
  const templated = '{"messages":"{template://ask}","properties":{"question":"$"}}'
  const template = '{"messages":[{"role":"user","content":"{{question}}"}]}'
  return [
    withPlugin('ai-proxy', { ...modelAt('/chat'), logging }),
    withPlugin('ai-proxy', modelAt('/stream'), {
      name: 'ai-stream',
      body: (order) => bodyOf(order, 'requestBytes', streamed),
    }),
    withPlugin('ai-budget', { year: 1e12, policy: 'local' }),
    withPlugin('ai-prompt-guard', { deny_patterns: ['password'] }),
    withPlugin('ai-prompt-decorator', { prompts: { prepend: [{ role: 'system', content: 'Be brief.' }] } }),
    withPlugin(
      'ai-prompt-template',
      { templates: [{ name: 'ask', template }] },
      { body: (order) => bodyOf(order, 'requestBytes', templated) },
    ),
    withPlugin(
      'ai-request-transformer',
      { prompt: 'Repeat it.', llm: modelAt('/model/requestBytes') },
      { bytesMax },
    ),
    withPlugin(
      'ai-response-transformer',
      { prompt: 'Repeat it.', llm: modelAt('/model/responseBytes') },
      { bytesMax },
    ),
  ]
}

function functions({ port }: Mocks): MixedRoute[] {
  // The plugin joins the first two fields to the address of the mock.
  const azure = { appname: '127', hostdomain: `0.0.1:${port}`, https: false, functionname: 'orders' }
  return [
    withPlugin('aws-lambda', { ...lambdaAt(port), forward_request_body: true }),
    withPlugin('azure-functions', azure),
  ]
}

function logs({ port, udpPort, deadPorts }: Mocks): MixedRoute[] {
  // These let a queue drain soon after its receiver is back.
  const queue = { max_batch_size: 200, max_retry_delay: 1 }
  const overUdp = { host, port: udpPort }
  const overHttp = (name: string, port: number) => {
    const endpoint = `http://${host}:${port}/logs/`
    return [
      withPlugin('http-log', { http_endpoint: endpoint, queue }),
      withPlugin('zipkin', { http_endpoint: endpoint, sample_ratio: 1, queue }),
      withPlugin('opentelemetry', { traces_endpoint: endpoint, queue }),
    ].map((route) => ({ ...route, name: `${name}-${route.name}` }))
  }
  const others = [
    ...['datadog', 'statsd', 'udp-log'].map((name) => ({ name, config: overUdp })),
    { name: 'loggly', config: { ...overUdp, key: 'key' } },
    { name: 'tcp-log', config: { host, port: deadPorts.tcp } },
    { name: 'file-log', config: { path: devNull } },
    // No record has this severity, so the machine's syslog gets none.
    { name: 'syslog', config: { log_level: 'emerg' } },
  ]
  return [
    ...overHttp('dead', deadPorts.http),
    ...overHttp('slow', port),
    { name: 'loggers', plugins: others },
  ]
}

function signedWithDigest(body: readonly Buffer[]): Record<string, string> {
  const [date, digest] = [new Date().toUTCString(), `SHA-256=${digestOf(createHash('sha256'), body)}`]
  const signature = signatureOf(`date: ${date}\ndigest: ${digest}`, caller)
  return { date, digest, authorization: signingHeader(caller, 'date digest', signature) }
}

function signedWebhook(body: readonly Buffer[]): Record<string, string> {
  const seconds = String(Math.floor(Date.now() / 1000))
  const signature = digestOf(createHmac('sha256', caller).update(`1.${seconds}.`), body)
  return { 'webhook-id': '1', 'webhook-timestamp': seconds, 'webhook-signature': `v1,${signature}` }
}

function digestOf(hash: Hash | ReturnType<typeof createHmac>, body: readonly Buffer[]): string {
  for (const piece of body) hash.update(piece)
  return hash.digest('base64')
}
