// A session of node:http2 on a connection in memory. It records the messages that it reads.
import http2, {
  type ClientHttp2Session,
  type Http2Session,
  type Http2Stream,
  type ServerHttp2Stream,
  type Settings,
} from 'node:http2'
import { duplexPair } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { pairsOf } from '../../support/proxy/raw-http.ts'
import { emptyMessage, type Field, inOrder, type Message, type Role } from './messages.ts'

export class NodePeer {
  readonly session: Http2Session
  /**
   * By stream. node:http2 can also end the body of a stream that is reset, so `isWhole` alone proves nothing.
   */
  readonly messages = new Map<number, Message>()
  readonly streams = new Map<number, Http2Stream>()
  error: string | undefined
  onRequest?: (stream: ServerHttp2Stream) => void
  readonly #sockets = duplexPair()
  readonly #output: Buffer[] = []

  constructor(role: Role, settings: Settings = {}) {
    const [near, far] = this.#sockets
    near.on('data', (chunk: Buffer) => this.#output.push(chunk))
    near.on('error', () => {})
    const options = {
      maxHeaderListPairs: 512,
      strictFieldWhitespaceValidation: false,
      settings: { enablePush: false, ...settings },
    }
    this.session =
      role === 'server'
        ? http2.performServerHandshake(far, options)
        : http2.connect('http://test', { ...options, createConnection: () => far })
    this.session.on('error', ({ message }: Error) => {
      this.error = message
    })
    this.session.on('stream', (stream: ServerHttp2Stream, _: unknown, _flags: number, raw: string[]) => {
      this.#read(stream).heads.push(inOrder(trimmed(raw)))
      this.onRequest?.(stream)
    })
  }

  request(head: readonly Field[], options: http2.ClientSessionRequestOptions): Http2Stream {
    const stream = (this.session as ClientHttp2Session).request(Object.fromEntries(head), options)
    this.#read(stream)
    return stream
  }

  receive(bytes: Buffer): void {
    if (bytes.length > 0 && !this.session.destroyed) this.#sockets[0].write(Buffer.from(bytes))
  }

  /**
   * Resolves when there is no more output. node:http2 takes one event loop iteration to begin a write, and
   * one to finish it.
   */
  async takeOutput(): Promise<Buffer> {
    for (let count = -1; count < this.#output.length; ) {
      count = this.#output.length
      for (let turn = 0; turn < 3; turn++) await nextTurn()
    }
    return Buffer.concat(this.#output.splice(0))
  }

  async end(): Promise<void> {
    this.session.destroy()
    await this.takeOutput()
    for (const socket of this.#sockets) socket.destroy()
  }

  #read(stream: Http2Stream): Message {
    const message = emptyMessage()
    this.messages.set(stream.id as number, message)
    this.streams.set(stream.id as number, stream)
    for (const event of ['headers', 'response', 'trailers'])
      stream.on(event, (_: unknown, _flags: number, raw: string[]) => {
        if (raw[0] === ':status') message.heads.push(trimmed(raw))
        else message.trailers = trimmed(raw)
      })
    stream.on('data', (chunk: Buffer) => {
      message.body += chunk.toString('latin1')
    })
    stream.on('end', () => {
      message.isWhole = true
    })
    stream.on('error', () => {})
    return message
  }
}

/** Troop removes the whitespace around a value. node:http2 can only keep them, or drop the field. */
function trimmed(raw: readonly string[]): Field[] {
  return pairsOf(raw).map(([name, value]) => [name, value.replace(/^[ \t]+|[ \t]+$/g, '')])
}
