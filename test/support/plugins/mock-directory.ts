// An LDAP server on loopback that responds to simple binds (RFC 4511, 4.2).
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { createServer as createTlsServer, type TLSSocket } from 'node:tls'
import { element, elementsOf, partAt, sequence, tags, text } from '../../../src/base/net/der.ts'
import { certificate, certificateKey } from '../network/certificate.ts'
import { nextEvent } from '../wait.ts'

const [bindResponse, unbindRequest] = [0x61, 0x42]
const invalidCredentials = 49

export class MockDirectory {
  /** The name and password of each bind. */
  readonly binds: [dn: string, password: string][] = []
  /** The server name of each TLS connection. */
  readonly serverNames: unknown[] = []
  readonly sockets = new Set<Socket>()
  connections = 0
  unbinds = 0
  /** While this is set, it collects the functions that send the responses. */
  held: (() => void)[] | undefined
  codeOf = (_dn: string, password: string): number => (password === 'right' ? 0 : invalidCredentials)
  readonly #server

  constructor(hasTls = false) {
    const serve = (socket: Socket) => this.#serve(socket)
    this.#server = hasTls
      ? createTlsServer({ cert: certificate, key: certificateKey }, serve)
      : createServer(serve)
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  async start(): Promise<this> {
    await nextEvent(this.#server.listen(0, '127.0.0.1'), 'listening')
    return this
  }

  async stop(): Promise<void> {
    for (const socket of this.sockets) socket.destroy()
    await nextEvent(this.#server.close(), 'close')
  }

  /** Sends the held responses, and holds no further ones. */
  release(): void {
    for (const respond of this.held ?? []) respond()
    this.held = undefined
  }

  #serve(socket: Socket): void {
    this.connections++
    this.sockets.add(socket)
    if ('encrypted' in socket) this.serverNames.push((socket as TLSSocket).servername)
    socket.on('error', () => {}).on('close', () => this.sockets.delete(socket))
    socket.on('data', (bytes: Buffer) => {
      for (const message of elementsOf(bytes)) {
        if (partAt(message, 1).tag === unbindRequest) {
          this.unbinds++
          continue
        }
        const [dn, password] = [String(partAt(message, 1, 1).content), String(partAt(message, 1, 2).content)]
        this.binds.push([dn, password])
        const code = element(tags.enumerated, Buffer.of(this.codeOf(dn, password)))
        const response = sequence(partAt(message, 0).bytes, element(bindResponse, code, text(''), text('')))
        if (this.held) this.held.push(() => socket.write(response))
        else socket.write(response)
      }
    })
  }
}
