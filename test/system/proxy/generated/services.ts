// The original and the canary of a service. They record each request, and end it as its header `x-ending`
// specifies.
import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import http2, { type Http2ServerRequest, type Http2ServerResponse } from 'node:http2'
import type { AddressInfo, Server } from 'node:net'
import type { Writable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { nextEvent } from '../../../support/wait.ts'

export type Variant = 'original' | 'canary'

export interface Arrival extends Pick<IncomingMessage, 'headers' | 'method'> {
  readonly variant: Variant
  readonly body: string
}

/** This is a complete gRPC message too. */
export const responseBody = '\0\0\0\0\x02ok'

const httpStatuses: Record<string, number> = { serves: 200, rejects: 404, fails: 500 }
const grpcStatuses: Record<string, number> = { serves: 0, rejects: 5, fails: 13 }

export class Services {
  arrivals: Arrival[] = []
  /** No response begins before this promise has resolved. */
  gate: Promise<unknown> = Promise.resolve()
  readonly ports = { original: 0, canary: 0 }
  readonly #servers: Server[] = []

  async start(protocol: 'http' | 'grpc'): Promise<this> {
    for (const variant of ['original', 'canary'] as const) {
      const handle = this.#handle.bind(this, variant)
      // A server that closes idle connections would now and then fail a POST by itself.
      const server =
        protocol === 'grpc' ? http2.createServer(handle) : http.createServer({ keepAliveTimeout: 0 }, handle)
      this.#servers.push(server)
      await nextEvent(server.listen(0, '127.0.0.1'), 'listening')
      this.ports[variant] = (server.address() as AddressInfo).port
    }
    return this
  }

  stop(): void {
    for (const server of this.#servers) server.close()
  }

  arrivalsOf(id: string): Arrival[] {
    return this.arrivals.filter(({ headers }) => headers['x-call'] === id)
  }

  async #handle(
    variant: Variant,
    request: IncomingMessage | Http2ServerRequest,
    response: ServerResponse | Http2ServerResponse,
  ) {
    const { method, headers } = request
    const body = await text(request).catch(() => 'broken')
    this.arrivals.push({ variant, method, headers, body })
    await this.gate
    const ending = String(headers['x-ending'])
    const breakOff = () => response.destroy(new Error('the service breaks off'))
    if (request.httpVersionMajor === 2) {
      response.setHeader('content-type', 'application/grpc')
      response.addTrailers({ 'grpc-status': grpcStatuses[ending] ?? 0 })
    } else response.statusCode = httpStatuses[ending] ?? 200
    if (ending === 'drops') breakOff()
    else if (ending === 'breaks') (response as Writable).write(responseBody, breakOff)
    else if (ending !== 'hangs') response.end(responseBody)
  }
}
