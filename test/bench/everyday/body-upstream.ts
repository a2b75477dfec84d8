// The server behind requests with a body and behind WebSockets, in a process of its own:
// `node body-upstream.ts <port>`. It responds once it has compared every byte, which nginx cannot do, and
// costs less than a server on node:http.
import { hash } from 'node:crypto'
import { createServer, type Socket } from 'node:net'
import { ExpectedBytes } from './expected-bytes.ts'
import { contentLengthOf, HeadReader, headEnd } from './head-reader.ts'
import { browsing, exchangeOf, trafficOf } from './traffic.ts'

/** RFC 6455, 1.3. */
const websocketSuffix = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'

const json = browsing.responseBody
const accepted = `HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: ${json.length}${headEnd}${json}`
const refused = `HTTP/1.1 400 Not the expected body\r\ncontent-length: 0\r\nconnection: close${headEnd}`

class BodyConnection {
  readonly #socket: Socket
  readonly #heads = new HeadReader()
  /** Undefined while a request head is expected. */
  #body: ExpectedBytes | undefined
  /** Set once the connection is a WebSocket. */
  #reply: Buffer | undefined

  constructor(socket: Socket) {
    this.#socket = socket
    // A proxy that is stopped resets its connections.
    socket.on('error', () => {})
    socket.on('data', (chunk: Buffer) => (this.#body ? this.#readBody(chunk) : this.#readHead(chunk)))
  }

  #readHead(chunk: Buffer): void {
    const message = this.#heads.take(chunk)
    if (message === undefined) return
    const { head, rest } = message
    const traffic = trafficOf(head.split('/', 2)[1] as string)
    const { body, responseBody } = exchangeOf(traffic)
    this.#body = new ExpectedBytes(body as Buffer)
    if (traffic.protocol === 'websocket') this.#upgrade(head, responseBody)
    else if (contentLengthOf(head) === body?.length) this.#readBody(rest)
    else this.#socket.end(refused)
  }

  #upgrade(head: string, reply: Buffer): void {
    const key = /\r\nsec-websocket-key: *(\S+)/i.exec(head)?.[1]
    const accept = `sec-websocket-accept: ${hash('sha1', key + websocketSuffix, 'base64')}`
    const lines = ['HTTP/1.1 101 Switching Protocols', 'connection: upgrade', 'upgrade: websocket', accept]
    this.#reply = reply
    this.#socket.write(lines.join('\r\n') + headEnd)
  }

  #readBody(piece: Buffer): void {
    const outcome = this.#body?.take(piece)
    if (outcome === 'wrong') this.#socket.removeAllListeners('data').end(refused)
    if (outcome !== 'complete') return
    this.#socket.write(this.#reply ?? accepted, 'latin1')
    if (this.#reply === undefined) this.#body = undefined
  }
}

export function createBodyUpstream() {
  return createServer({ noDelay: true }, (socket) => new BodyConnection(socket))
}

if (import.meta.main) createBodyUpstream().listen(Number(process.argv[2]), '127.0.0.1')
