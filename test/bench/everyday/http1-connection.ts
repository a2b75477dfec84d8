// An HTTP/1.1 client for one request, which it repeats, or for one message on a WebSocket. It must cost less
// than the proxies that it keeps busy.
import type { Socket } from 'node:net'
import { type Connection, UnexpectedResponse } from './connection.ts'
import { ExpectedBytes } from './expected-bytes.ts'
import { contentLengthOf, HeadReader, headEnd } from './head-reader.ts'
import type { Exchange } from './traffic.ts'

/** TLS encrypts a whole write at once, and fresh memory for megabytes would cost more than the encryption. */
const writeBytesMax = 64 * 1024

export class Http1Connection implements Connection {
  readonly #socket: Socket
  readonly #exchange: Exchange
  /** The head of the request, without the final empty line. */
  readonly #head: string
  readonly #heads = new HeadReader()
  readonly #body: ExpectedBytes
  #request: Buffer
  /** A WebSocket has the body of the exchange as its message, and nothing else. */
  #state: 'head' | 'body' | 'upgrade' | 'message' = 'head'
  #response: PromiseWithResolvers<void> | undefined

  constructor(socket: Socket, exchange: Exchange) {
    const { method, target, headers, body, responseBody } = exchange
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`)
    this.#head = [`${method} ${target} HTTP/1.1`, 'host: localhost', ...lines].join('\r\n')
    this.#request = Buffer.concat([Buffer.from(this.#head + headEnd), ...(body ? [body] : [])])
    this.#body = new ExpectedBytes(responseBody)
    this.#exchange = exchange
    this.#socket = socket
    socket.on('read', (chunk: Buffer) => this.#read(chunk))
    socket.on('error', (error) => this.#response?.reject(error))
    socket.on('close', () => this.#response?.reject(new Error('the proxy closed a connection')))
  }

  /** Upgrades the connection to a WebSocket. */
  async upgrade(): Promise<void> {
    this.omitHeads()
    this.#state = 'upgrade'
    await this.#send(this.#head + headEnd)
  }

  /** From now on, only the bodies are exchanged. */
  omitHeads(): void {
    this.#state = 'message'
    this.#request = this.#exchange.body as Buffer
  }

  ask(): Promise<void> {
    const credential = this.#exchange.nextCredential?.()
    return this.#send(credential ? `${this.#head}\r\n${credential}${headEnd}` : this.#request)
  }

  close(): void {
    this.#socket.destroy()
  }

  #send(request: Buffer | string): Promise<void> {
    if (this.#socket.destroyed) return Promise.reject(new Error('the proxy closed an idle connection'))
    this.#response = Promise.withResolvers()
    this.#write(request)
    return this.#response.promise
  }

  #write(bytes: Buffer | string): void {
    if (typeof bytes === 'string' || bytes.length <= writeBytesMax) this.#socket.write(bytes, 'latin1')
    else
      this.#socket.write(bytes.subarray(0, writeBytesMax), (error) => {
        if (!error) this.#write(bytes.subarray(writeBytesMax))
      })
  }

  #read(chunk: Buffer): void {
    if (this.#state === 'head' || this.#state === 'upgrade') this.#readHead(chunk)
    else this.#readBody(chunk)
  }

  #readHead(chunk: Buffer): void {
    const message = this.#heads.take(chunk)
    if (message === undefined) return
    const { head, rest } = message
    const hasLength = contentLengthOf(head) === this.#exchange.responseBody.length
    if (this.#state === 'upgrade' && head.startsWith('HTTP/1.1 101 ')) {
      this.#state = 'message'
      this.#response?.resolve()
    } else if (this.#state === 'head' && head.startsWith('HTTP/1.1 200 ') && hasLength) {
      this.#state = 'body'
      this.#readBody(rest)
    } else this.#fail(head + headEnd + rest.toString('latin1', 0, 200), Number(head.split(' ')[1]))
  }

  #readBody(piece: Buffer): void {
    const outcome = this.#body.take(piece)
    if (outcome === 'wrong') this.#fail('the body has other bytes', 200)
    if (outcome !== 'complete') return
    if (this.#state === 'body') this.#state = 'head'
    this.#response?.resolve()
  }

  #fail(received: string, status: number): void {
    this.#response?.reject(new UnexpectedResponse(received, status))
    this.close()
  }
}
