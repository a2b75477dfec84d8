// Both ends of an open event stream. One "request" is a burst of events, which the upstream sends in one
// write with a chunk for each event.
import { randomUUID } from 'node:crypto'
import { connect } from 'node:http2'
import type { Socket } from 'node:net'
import { type Connection, openSocket, tlsOptions, UnexpectedResponse } from './connection.ts'
import { expectStream, streamHeader } from './event-upstream.ts'
import { headEnd } from './head-reader.ts'
import { type Exchange, hasTls, type Traffic } from './traffic.ts'

/** Proxies divide the body into chunks as they like. Events contain no CR. */
const framing = /^HTTP\/1.1 200 .*?\r\n\r\n(?:[0-9a-f]+\r\n)?|(?:^|\r\n)[0-9a-f]+\r\n|\r\n/gis

export class EventStream implements Connection {
  readonly #events: string
  readonly #burst: Buffer
  #upstream: Socket | undefined
  #closeClient = () => {}
  #received = ''
  #response: PromiseWithResolvers<void> = Promise.withResolvers()

  private constructor({ responseBody }: Exchange) {
    this.#events = String(responseBody)
    const chunks = this.#events.split(/(?<=\n\n)/).map((one) => `${one.length.toString(16)}\r\n${one}\r\n`)
    this.#burst = Buffer.from(chunks.join(''))
    this.#response.promise.catch(() => {})
  }

  static async open(port: number, traffic: Traffic, exchange: Exchange): Promise<EventStream> {
    const stream = new EventStream(exchange)
    const id = randomUUID()
    const upstream = expectStream(id)
    const named = { ...exchange, headers: { ...exchange.headers, [streamHeader]: id } }
    if (traffic.protocol === 'http2') stream.#requestOverHttp2(port, named)
    else stream.#requestOverHttp1(await openSocket(port, hasTls(traffic) ? 'http/1.1' : undefined), named)
    stream.#upstream = await Promise.race([upstream, stream.#response.promise as Promise<never>])
    return stream
  }

  ask(): Promise<void> {
    if (!this.#upstream?.writable) return Promise.reject(new Error('the proxy closed an idle stream'))
    this.#response = Promise.withResolvers()
    this.#upstream.write(this.#burst)
    return this.#response.promise
  }

  close(): void {
    this.#closeClient()
    this.#upstream?.destroy()
  }

  #requestOverHttp1(socket: Socket, { method, target, headers, body = Buffer.alloc(0) }: Exchange): void {
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`)
    socket.on('read', (chunk: Buffer) => this.#read(chunk))
    socket.on('error', () => {}).on('close', () => this.#fail())
    socket.write([`${method} ${target} HTTP/1.1`, 'host: localhost', ...lines].join('\r\n') + headEnd + body)
    this.#closeClient = () => socket.destroy()
  }

  #requestOverHttp2(port: number, { target, headers }: Exchange): void {
    const session = connect(`https://127.0.0.1:${port}`, tlsOptions).on('error', () => {})
    const request = session.request({ ':path': target, ':authority': 'localhost', ...headers })
    request.on('data', (chunk: Buffer) => this.#read(chunk))
    request.on('error', () => {}).on('close', () => this.#fail())
    this.#closeClient = () => session.destroy()
  }

  #read(chunk: Buffer): void {
    this.#received += chunk.toString('latin1')
    const events = this.#received.replace(framing, '')
    if (events === this.#events) {
      this.#received = ''
      this.#response.resolve()
    } else if (events.length >= this.#events.length || /^HTTP\/1.1 [^2]/.test(events)) this.#fail()
  }

  #fail(): void {
    this.#response.reject(new UnexpectedResponse(JSON.stringify(this.#received), undefined))
  }
}
