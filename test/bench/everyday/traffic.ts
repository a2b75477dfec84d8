// The kinds of traffic: what a client sends, and what it must get back.

export interface Traffic {
  /** Names it for `--only`, and begins the path of its route. */
  readonly id: string
  readonly name: string
  readonly protocol: 'http' | 'https' | 'http2' | 'grpc'
  /** The proxy checks a key, adds CORS headers, limits the rate, keeps metrics and writes a log. */
  readonly hasPlugins?: true
  /** Each request has a connection of its own, with a full handshake. */
  readonly isClosing?: true
}

export const traffics: readonly Traffic[] = [
  { id: 'http', name: 'HTTP/1.1', protocol: 'http' },
  { id: 'https', name: 'HTTPS/1.1', protocol: 'https' },
  { id: 'http2', name: 'HTTP/2', protocol: 'http2' },
  { id: 'plugins', name: 'HTTP/2, five plugins', protocol: 'http2', hasPlugins: true },
  { id: 'grpc', name: 'unary gRPC', protocol: 'grpc' },
  { id: 'handshake', name: 'a TLS connection each', protocol: 'https', isClosing: true },
]

export function trafficOf(id: string): Traffic {
  const traffic = traffics.find((one) => one.id === id)
  if (traffic !== undefined) return traffic
  throw new Error(`--only: expected ${traffics.map((one) => one.id).join(', ')}, got "${id}"`)
}

export interface Exchange {
  readonly method: string
  readonly target: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: Buffer | undefined
  readonly responseBody: Buffer
}

export const apiKey = '0123456789abcdef0123456789abcdef'
export const origin = 'https://shop.test'

/** With Host they are eleven. */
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

export function exchangeOf({ id, protocol, hasPlugins, isClosing }: Traffic): Exchange {
  if (protocol === 'grpc') return calling
  const more = { ...(hasPlugins && { apikey: apiKey }), ...(isClosing && { connection: 'close' }) }
  return { ...browsing, target: `/${id}${browsing.target}`, headers: { ...browserHeaders, ...more } }
}

/** A message begins with a flag for compression and its length. */
function grpcMessage(payload: Buffer): Buffer {
  const prefix = Buffer.alloc(5)
  prefix.writeUInt32BE(payload.length, 1)
  return Buffer.concat([prefix, payload])
}
