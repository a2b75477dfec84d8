// Terminates TLS in front of a Postgres that has none, with a certificate that a test can replace.
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { createSecureContext, type SecureContext, type SecureContextOptions, TLSSocket } from 'node:tls'
import { nextEvent } from '../wait.ts'
import { freePort } from './free-port.ts'

/** The request code in Postgres' SSLRequest message. */
const sslRequestCode = 80877103

export class PostgresFront {
  /** The number of connections with and without TLS. */
  encrypted = 0
  plain = 0
  readonly #server: Server
  readonly #sockets = new Set<Socket>()
  #context: SecureContext | undefined

  constructor(postgres: { readonly host: string; readonly port: number }) {
    this.#server = createServer({ noDelay: true }, (client) => {
      this.#track(client).once('data', (first: Buffer) => {
        const server = this.#track(connect({ host: postgres.host, port: postgres.port, noDelay: true }))
        this.#join(client, first, server)
      })
    })
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  async start(): Promise<this> {
    await nextEvent(this.#server.listen(await freePort(), '127.0.0.1'), 'listening')
    return this
  }

  /**
   * Closes all connections. Clients that accept the new certificate, or its absence, reach Postgres again.
   * @param pair  undefined offers only plain connections
   */
  offer(pair: Pick<SecureContextOptions, 'cert' | 'key'> | undefined): void {
    this.#context = pair && createSecureContext(pair)
    this.#cut()
  }

  async stop(): Promise<void> {
    this.#cut()
    await nextEvent(this.#server.close(), 'close')
  }

  #join(client: Socket, first: Buffer, server: Socket): void {
    const secureContext = first.readInt32BE(4) === sslRequestCode ? this.#context : undefined
    this[secureContext ? 'encrypted' : 'plain']++
    if (secureContext) client.write('S')
    else server.write(first)
    const side = secureContext
      ? this.#track(new TLSSocket(client, { isServer: true, secureContext }))
      : client
    side.pipe(server).pipe(side)
    side.once('close', () => server.destroy())
    server.once('close', () => side.destroy())
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket)
    return socket.on('error', () => socket.destroy()).once('close', () => this.#sockets.delete(socket))
  }

  #cut(): void {
    for (const socket of this.#sockets) socket.destroy()
  }
}
