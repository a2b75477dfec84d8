// An HTTP/1.1 client for one request, which it repeats. It must cost less than the proxies that it keeps
// busy.
import type { Socket } from 'node:net'
import type { Connection } from './connection.ts'
import type { Exchange } from './traffic.ts'

const headEnd = '\r\n\r\n'

export class Http1Connection implements Connection {
  readonly #socket: Socket
  readonly #request: Buffer
  readonly #expected: string
  #received = ''
  #response: PromiseWithResolvers<void> | undefined

  constructor(socket: Socket, { method, target, headers, responseBody }: Exchange) {
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`)
    const head = [`${method} ${target} HTTP/1.1`, 'host: localhost', ...lines].join('\r\n')
    this.#request = Buffer.from(head + headEnd)
    this.#expected = responseBody.toString('latin1')
    this.#socket = socket
    socket.on('read', (chunk: Buffer) => this.#read(chunk.toString('latin1')))
    socket.on('error', (error) => this.#response?.reject(error))
    socket.on('close', () => this.#response?.reject(new Error('the proxy closed a connection')))
  }

  ask(): Promise<void> {
    if (this.#socket.destroyed) return Promise.reject(new Error('the proxy closed an idle connection'))
    this.#response = Promise.withResolvers()
    this.#socket.write(this.#request)
    return this.#response.promise
  }

  close(): void {
    this.#socket.destroy()
  }

  #read(text: string): void {
    const received = this.#received + text
    const headLength = received.indexOf(headEnd)
    this.#received = received
    if (headLength < 0) return
    const body = received.slice(headLength + headEnd.length)
    const length = Number(/\r\ncontent-length: *(\d+)/i.exec(received)?.[1])
    if (body.length < length) return
    this.#received = ''
    if (received.startsWith('HTTP/1.1 200 ') && body === this.#expected) this.#response?.resolve()
    else this.#response?.reject(new Error(`unexpected response:\n${received}`))
  }
}
