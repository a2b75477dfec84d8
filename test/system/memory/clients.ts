// Opens requests to a node, in the same shape for each version of HTTP.
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { Agent, type IncomingHttpHeaders, request } from 'node:http'
import { type ClientHttp2Session, type ClientHttp2Stream, connect as connectHttp2 } from 'node:http2'
import type { Socket } from 'node:net'
import { PassThrough, type Readable, type Writable } from 'node:stream'
import { connect as connectTls, createSecureContext } from 'node:tls'
import { WebSocket } from 'ws'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { type Buffers, connectWith, wasReset } from './narrow-sockets.ts'

/** With `http`, `https` and `tcp`, each request has a connection of its own. `tcp` uses a stream route. */
export type Protocol = 'http' | 'keep-alive' | 'https' | 'http2' | 'tcp'

export interface Head {
  readonly protocol: Protocol
  readonly method: string
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
}

export interface Reply {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly body: Readable
  /** Set by the end of the body, in HTTP/2. */
  trailers?: IncomingHttpHeaders
}

export interface Call {
  readonly body: Writable
  readonly reply: Promise<Reply>
  abort(): void
}

export interface ClientOptions {
  readonly streamPort?: number
  readonly buffers?: Buffers | undefined
  /** The flow-control window of each HTTP/2 stream. The default is Chrome's. */
  readonly windowBytes?: number
}

interface Session {
  readonly http2: ClientHttp2Session
  readonly socket: Socket
  started: number
  ended: number
}

const streamsPerSession = 50

export class Clients implements Disposable {
  readonly #options: ClientOptions
  readonly #port: number
  readonly #tlsPort: number
  /**
   * The default key shares cost ten times as much. One thread that plays 800 clients would compute them for
   * seconds, and respond to no handshake meanwhile.
   */
  readonly #secureContext = createSecureContext({ ecdhCurve: 'X25519' })
  readonly #sockets = new Set<Socket>()
  readonly #agent = new Agent({ keepAlive: true })
  #session: Session | undefined
  readonly #sessions: Session[] = []

  constructor(node: NodeProcess, options: ClientOptions = {}) {
    this.#options = options
    this.#port = Number(new URL(node.proxy).port)
    this.#tlsPort = node.tlsPort
    this.#agent.createConnection = () => this.connect()
  }

  connect(port = this.#port): Socket {
    const socket = connectWith(this.#options.buffers ?? 'narrow', port)
    this.#sockets.add(socket)
    return socket.on('close', () => this.#sockets.delete(socket))
  }

  open(head: Head): Call {
    return head.protocol === 'http2' ? this.#openStream(head) : this.#openRequest(head)
  }

  openWebSocket(path: string, isSecure = false): WebSocket {
    const createConnection = () => (isSecure ? this.#connectSecurely('http/1.1') : this.connect())
    return new WebSocket(`ws://localhost${path}`, { createConnection, perMessageDeflate: false }).on(
      'error',
      () => {},
    )
  }

  /** Opens TLS WebSockets until the node rejects an entire batch, and returns the open ones. */
  async fillWithWebSockets(path: string): Promise<WebSocket[]> {
    const sockets: WebSocket[] = []
    for (let before = -1; sockets.length > before; ) {
      before = sockets.length
      const batch = Array.from({ length: 25 }, () => this.openWebSocket(path, true))
      await Promise.allSettled(batch.map((socket) => once(socket, 'open')))
      sockets.push(...batch.filter(({ readyState }) => readyState === WebSocket.OPEN))
    }
    return sockets
  }

  closeConnections(): void {
    this.#session?.http2.destroy()
    for (const socket of this.#sockets) socket.destroy()
  }

  [Symbol.dispose](): void {
    this.closeConnections()
  }

  #connectSecurely(protocol: string): Socket {
    return connectTls({
      socket: this.connect(this.#tlsPort),
      secureContext: this.#secureContext,
      rejectUnauthorized: false,
      ALPNProtocols: [protocol],
    })
  }

  #openRequest({ protocol, method, path, headers }: Head): Call {
    const port = protocol === 'tcp' ? this.#options.streamPort : this.#port
    const createConnection = () =>
      protocol === 'https' ? this.#connectSecurely('http/1.1') : this.connect(port)
    const transport = protocol === 'keep-alive' ? { agent: this.#agent } : { createConnection }
    const body = request({ method, path, headers, ...transport })
    const reply = new Promise<Reply>((resolve, reject) => {
      body.on('error', reject).on('response', (response) => {
        resolve({ status: response.statusCode as number, headers: response.headers, body: response })
      })
    })
    return { body, reply, abort: () => body.destroy() }
  }

  #openStream({ method, path, headers }: Head): Call {
    const session = this.#sessionWithRoom()
    const aborter = new AbortController()
    const body = session.http2.request(
      { ':method': method, ':path': path, ...headers },
      { signal: aborter.signal },
    )
    session.started++
    const reply = new Promise<Reply>((resolve, reject) => {
      body.on('response', (headers) => {
        const reply: Reply = { status: Number(headers[':status']), headers, body: contentOf(body) }
        body.on('trailers', (trailers) => {
          reply.trailers = trailers
        })
        resolve(reply)
      })
      body.on('error', reject).on('close', () => {
        if (++session.ended === streamsPerSession) session.http2.close()
        reject(new Error(`the stream was closed with code ${body.rstCode}`))
      })
    })
    // `close` would end the request first, so that a partial body could be mistaken for a complete one.
    return { body, reply, abort: () => aborter.abort() }
  }

  /** Describes the HTTP/2 connections that have open streams, as the client and the kernel see them. */
  describeSessions(): string[] {
    return this.#sessions
      .filter(({ started, ended }) => ended < started)
      .map(({ http2: { connecting, closed, destroyed }, socket, started, ended }) => {
        const { bytesRead, bytesWritten, localPort = 0 } = socket
        const state = { started, ended, connecting, closed, destroyed, bytesRead, bytesWritten, localPort }
        const kernel = spawnSync('ss', ['-tnaoH', `sport = :${localPort} or dport = :${localPort}`]).stdout
        return `${JSON.stringify({ ...state, isSocketDestroyed: socket.destroyed })}\n${kernel}`
      })
  }

  #sessionWithRoom(): Session {
    const last = this.#session
    if (last && last.started < streamsPerSession && !last.http2.closed && !last.http2.destroyed) return last
    const socket = this.#connectSecurely('h2')
    const http2 = connectHttp2('https://localhost', {
      createConnection: () => socket,
      settings: { initialWindowSize: this.#options.windowBytes ?? 6 * 2 ** 20 },
      maxSessionMemory: 1000,
    })
    closeAfterReset(socket, http2)
    // The streams of a session report its failure.
    http2.on('error', () => {})
    http2.on('connect', () => http2.destroyed || http2.setLocalWindowSize(15 * 2 ** 20))
    this.#session = { http2, socket, started: 0, ended: 0 }
    this.#sessions.push(this.#session)
    return this.#session
  }
}

/**
 * Node's HTTP/2 client reads nothing while a write is under way, and can miss a reset that comes meanwhile.
 * Its streams would then stay open forever. The second check leaves it time to read what has arrived.
 */
function closeAfterReset(socket: Socket, http2: ClientHttp2Session): void {
  let checksFailed = 0
  const timer = setInterval(() => {
    if (wasReset(socket) && ++checksFailed > 1) http2.destroy(new Error('the connection was reset'))
  }, 1000).unref()
  http2.once('close', () => clearInterval(timer))
}

/** Node's iterator fails on an HTTP/2 stream that has closed before it is read, even if it is complete. */
function contentOf(stream: ClientHttp2Stream): Readable {
  const content = new PassThrough({ highWaterMark: 16_384 }).on('error', () => {})
  stream.on('close', () => {
    if (!stream.readableEnded) content.destroy(new Error(`the stream was reset with code ${stream.rstCode}`))
  })
  return stream.pipe(content)
}
