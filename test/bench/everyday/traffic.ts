// The kinds of traffic: what a client sends, and what it must get back.
import { createCipheriv } from 'node:crypto'
import { memoize } from '../../../src/base/memoize.ts'

export interface Traffic {
  /** The name for `--only`, which is also the start of the route's path. */
  readonly id: string
  readonly name: string
  /** All but `http` have TLS, unless they are plain. */
  readonly protocol: 'http' | 'https' | 'http2' | 'grpc' | 'websocket' | 'tcp'
  readonly isPlain?: true
  /** The proxy checks a key, adds CORS headers, limits the rate, keeps metrics and writes a log. */
  readonly hasPlugins?: true
  /** Each request has the JWT of one of many callers, which the proxy verifies. */
  readonly hasTokens?: true
  /** Responses stay open, and a burst of events counts as one request. */
  readonly hasEvents?: true
  /** The events are a model's completion, which passes ai-proxy and ai-budget. */
  readonly hasBudget?: true
  /** Each request has a connection of its own, with a full handshake. */
  readonly isClosing?: true
  /** The traffic is also sent at a fixed rate, for the times of the slowest requests. */
  readonly isPaced?: true
  /** The request is a POST with a body of this size. */
  readonly requestBytes?: number
  /** The response has a body of this size in place of the JSON. */
  readonly responseBytes?: number
  /**
   * The number of concurrent requests. Default: 50. Fifty handshakes or large bodies would take longer than a
   * measurement slice.
   */
  readonly atOnce?: number
  /** In a warm-up, one request counts as this many. Default: 1. */
  readonly weight?: number
}

const largeBytes = 10_000_000
const large = { protocol: 'https', atOnce: 3, weight: 1000 } as const

export const traffics: readonly Traffic[] = [
  { id: 'http', name: 'HTTP/1.1', protocol: 'http', isPaced: true },
  { id: 'https', name: 'HTTPS/1.1', protocol: 'https', isPaced: true },
  { id: 'http2', name: 'HTTP/2', protocol: 'http2', isPaced: true },
  { id: 'plugins', name: 'HTTP/2, five plugins', protocol: 'http2', hasPlugins: true, isPaced: true },
  { id: 'grpc', name: 'A unary gRPC call', protocol: 'grpc' },
  {
    id: 'handshake',
    name: 'A new TLS connection',
    protocol: 'https',
    isClosing: true,
    atOnce: 8,
    weight: 10,
  },
  { id: 'post', name: 'A POST of 10 kB', protocol: 'https', requestBytes: 10_000 },
  { id: 'download', name: 'A download of 10 MB', ...large, responseBytes: largeBytes },
  { id: 'upload', name: 'An upload of 10 MB', ...large, requestBytes: largeBytes },
  { id: 'websocket', name: 'A WebSocket message', protocol: 'websocket' },
  { id: 'jwt', name: 'jwt, 10,000 callers', protocol: 'https', hasTokens: true },
]

const events = { hasEvents: true } as const
const megabyte = { requestBytes: 1_000_000, atOnce: 8, weight: 100 } as const

/** These run only if `--only` lists them. */
const streamTraffics: readonly Traffic[] = [
  { id: 'events-plain', name: '20 events, plain', protocol: 'http', ...events },
  { id: 'events', name: '20 events', protocol: 'https', ...events },
  { id: 'events-http2', name: '20 events, HTTP/2', protocol: 'http2', ...events },
  {
    id: 'events-ai',
    name: '20 events, ai-budget',
    protocol: 'https',
    ...events,
    hasBudget: true,
    weight: 10,
  },
  { id: 'upload-1mb', name: 'An upload of 1 MB', protocol: 'https', ...megabyte },
  { id: 'tcp', name: 'A TCP echo of 1 MB', protocol: 'tcp', isPlain: true, ...megabyte },
]

export function hasTls({ protocol, isPlain }: Traffic): boolean {
  return protocol !== 'http' && !isPlain
}

export function isLarge({ requestBytes, responseBytes }: Traffic): boolean {
  return (requestBytes ?? responseBytes ?? 0) >= megabyte.requestBytes
}

export function isMultiplexed({ protocol }: Traffic): boolean {
  return protocol === 'http2' || protocol === 'grpc'
}

export function trafficOf(id: string): Traffic {
  const known = [...traffics, ...streamTraffics]
  const traffic = known.find((one) => one.id === id)
  if (traffic !== undefined) return traffic
  throw new Error(`--only: expected ${known.map((one) => one.id).join(', ')}, got "${id}"`)
}

export interface Exchange {
  readonly method: string
  readonly target: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: Buffer | undefined
  readonly responseBody: Buffer
  /** Returns the header line with the credential of the next request. Only HTTP/1.1 sends it. */
  readonly nextCredential?: () => string
}

export const apiKey = '0123456789abcdef0123456789abcdef'
export const origin = 'https://shop.test'

/** Together with Host, these are eleven headers. */
const browserHeaders = {
  'user-agent':
    'Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Safari/537.36',
  accept: 'application/json, text/plain, */*',
  'accept-encoding': 'gzip, deflate, br, zstd',
  'accept-language': 'en-US,en;q=0.9',
  referer: `${origin}/account/orders?tab=open`,
  origin,
  cookie: 'session=0123456789abcdef0123456789abcdef; theme=dark',
  'sec-fetch-dest': 'empty',
  'sec-fetch-mode': 'cors',
  'sec-fetch-site': 'same-site',
}

const orders = Array.from({ length: 32 }, (_, i) => ({
  id: 1000 + i,
  state: 'shipped',
  total: '19.90',
  currency: 'EUR',
}))

/** The response has 2 kB. */
export const browsing: Exchange = {
  method: 'GET',
  target: '/orders?page=2&sort=date',
  headers: browserHeaders,
  body: undefined,
  responseBody: Buffer.from(JSON.stringify({ orders })),
}

export const calling: Exchange = {
  method: 'POST',
  target: '/shop.Orders/List',
  headers: { 'content-type': 'application/grpc', te: 'trailers', 'user-agent': 'grpc-go/1.70.0' },
  body: grpcMessage(Buffer.alloc(100, 'x')),
  responseBody: grpcMessage(browsing.responseBody),
}

export const exchangeOf = memoize((traffic: Traffic): Exchange => {
  const { id, protocol, hasPlugins, isClosing, requestBytes, responseBytes } = traffic
  if (protocol === 'grpc') return calling
  const target = `/${id}${browsing.target}`
  if (protocol === 'websocket') return webSocketExchange(target)
  if (traffic.hasEvents) return traffic.hasBudget ? chatCompletionExchange(id) : eventStreamExchange(target)
  const headers = {
    ...browserHeaders,
    ...(hasPlugins && { apikey: apiKey }),
    ...(isClosing && { connection: 'close' }),
    ...(requestBytes && {
      'content-type': 'application/octet-stream',
      'content-length': String(requestBytes),
    }),
  }
  const body = requestBytes === undefined ? undefined : noise(requestBytes)
  if (body && protocol === 'tcp') return { method: '', target, headers, body, responseBody: body }
  const responseBody = responseBytes === undefined ? browsing.responseBody : noise(responseBytes)
  return { method: body ? 'POST' : 'GET', target, headers, body, responseBody }
})

/**
 * The bodies are the frames of a message of 100 bytes and of its echo (RFC 6455, 5.2). The client's frame has
 * a mask, which is zero here.
 */
function webSocketExchange(target: string): Exchange {
  const [binaryFrame, masked] = [0x82, 0x80]
  const message = noise(100)
  const upgrade = {
    connection: 'Upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': noise(16).toString('base64'),
  }
  return {
    method: 'GET',
    target,
    headers: { ...browserHeaders, ...upgrade },
    body: Buffer.concat([Buffer.of(binaryFrame, masked | message.length, 0, 0, 0, 0), message]),
    responseBody: Buffer.concat([Buffer.of(binaryFrame, message.length), message]),
  }
}

/** Each event has 50 bytes. */
function eventStreamExchange(target: string): Exchange {
  const headers = { accept: 'text/event-stream' }
  const responseBody = burstOf((i) => `{"price":"${String(i).padStart(30, '0')}"}`)
  return { method: 'GET', target, headers, body: undefined, responseBody }
}

/** The events have the format of OpenAI's chat completions, with one word each. */
function chatCompletionExchange(id: string): Exchange {
  const prompt = { model: 'small', stream: true, messages: [{ role: 'user', content: 'Count on.' }] }
  const body = Buffer.from(JSON.stringify(prompt))
  const headers = { 'content-type': 'application/json', 'content-length': String(body.length) }
  const completion = { id: 'chatcmpl-1', object: 'chat.completion.chunk', created: 1, model: 'small' }
  const responseBody = burstOf((i) =>
    JSON.stringify({
      ...completion,
      choices: [{ index: 0, delta: { content: ` ${i}` }, finish_reason: null }],
    }),
  )
  return { method: 'POST', target: `/${id}/v1/chat/completions`, headers, body, responseBody }
}

function burstOf(dataOf: (index: number) => string): Buffer {
  return Buffer.from(Array.from({ length: 20 }, (_, i) => `data: ${dataOf(i)}\n\n`).join(''))
}

/** Returns the same bytes in every process. They never repeat, so a piece in the wrong place is noticed. */
function noise(bytes: number): Buffer {
  return createCipheriv('aes-128-ctr', Buffer.alloc(16), Buffer.alloc(16)).update(Buffer.alloc(bytes))
}

/** A message begins with a flag for compression and its length. */
function grpcMessage(payload: Buffer): Buffer {
  const prefix = Buffer.alloc(5)
  prefix.writeUInt32BE(payload.length, 1)
  return Buffer.concat([prefix, payload])
}
