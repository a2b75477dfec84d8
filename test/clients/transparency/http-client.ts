// Node's clients of HTTP/1.1 and HTTP/2, behind one interface.
import { once } from 'node:events'
import { Agent, type OutgoingHttpHeaders, request } from 'node:http'
import { connect, type Settings } from 'node:http2'
import { PassThrough, pipeline, Readable } from 'node:stream'
import { trusting } from '../../support/proxy/raw-http.ts'
import type { Way } from './case.ts'
import { burst, type Payload, piecesOf } from './payload.ts'

export interface RequestOptions {
  readonly headers?: OutgoingHttpHeaders
  /** Makes the request a POST, which no proxy repeats. */
  readonly payload?: Payload
}

export interface HttpClient {
  send(path: string, options?: RequestOptions): Promise<{ status: number; body: Readable }>
  close(): void
}

export type Traffic = (client: HttpClient) => Promise<unknown>

const nothing = burst(0, 0)

const clients = {
  'HTTP/1.1': (way: Way) => http1Client(way.web),
  'HTTP/2': (way: Way) => http2Client(way.tls),
  'HTTP/2 with a small window': (way: Way) => http2Client(way.tls, { initialWindowSize: 1024 }),
  'HTTP/2 from HAProxy': (way: Way) => http1Client(way.haproxy),
  Django: (way: Way) => http1Client(way.django),
}

/** Returns the `run` of a case, which has a client of its own. */
export function using(kind: keyof typeof clients, traffic: Traffic): (way: Way) => Promise<unknown> {
  return (way) => {
    const client = clients[kind](way)
    return traffic(client).finally(() => client.close())
  }
}

function http1Client(port: number): HttpClient {
  const agent = new Agent({ keepAlive: true })
  return {
    async send(path, { headers = {}, payload } = {}) {
      const sent = request({
        host: '127.0.0.1',
        port,
        path,
        method: payload ? 'POST' : 'GET',
        headers,
        agent,
      })
      // An upload can break after its response has come.
      sent.on('error', () => {})
      if (headers.expect) await once(sent, 'continue')
      const [body] = await once(Readable.from(piecesOf(payload ?? nothing)).pipe(sent), 'response')
      return { status: body.statusCode, body }
    },
    close: () => agent.destroy(),
  }
}

/** All requests share one connection, and fail once it has closed. */
function http2Client(port: number, settings: Settings = {}): HttpClient {
  // The streams get the errors of their session.
  const session = connect(`https://127.0.0.1:${port}`, { ...trusting, settings }).on('error', () => {})
  const limitsKnown = once(session, 'remoteSettings')
  return {
    async send(path, { headers = {}, payload } = {}) {
      await limitsKnown
      const stream = session.request({ ':path': path, ':method': payload ? 'POST' : 'GET', ...headers })
      // Node reports a premature close to a reader that begins after the last frame.
      const body = pipeline(stream, new PassThrough({ highWaterMark: 1 }), () => {})
      if (payload) Readable.from(piecesOf(payload)).pipe(stream)
      const [head] = await once(stream, 'response')
      return { status: head[':status'], body }
    },
    close: () => session.destroy(),
  }
}
