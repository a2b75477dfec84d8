// A TCP proxy that tests can delay, interrupt, block or observe.

import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { systemClock } from '../../../src/base/clock.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { nextEvent } from '../wait.ts'
import { freePort } from './free-port.ts'

export class TcpProxy {
  /** Called with each piece of client data before it is forwarded. */
  onRequest: (data: Buffer, wire: ProxiedConnection) => void = () => {}
  /**
   * Delay in each direction, so a round trip takes twice as long. A new connection pays one round trip first.
   */
  delayMs = 0
  /** Number of bytes received from both sides. */
  bytes = 0
  /** Number of connections accepted. */
  connections = 0
  readonly port: number
  readonly #server: ReturnType<typeof createServer>
  readonly #wires = new Set<ProxiedConnection>()
  #isIsolated = false
  /** The length of the longest chain of round trips that clients have completed. */
  #roundTrips = 0

  private constructor(server: ReturnType<typeof createServer>) {
    this.#server = server
    this.port = (server.address() as AddressInfo).port
  }

  /**
   * @param port  port of the server; clients wait while it is a pending promise
   * @param at    address to listen on
   */
  static async to(host: string, port: number | Promise<number>, at = '127.0.0.1'): Promise<TcpProxy> {
    const server = createServer({ noDelay: true })
    server.listen(await freePort(), at)
    await nextEvent(server, 'listening')
    const proxy = new TcpProxy(server)
    server.on('connection', async (client) => {
      client.on('error', () => {})
      proxy.connections++
      proxy.#join(client, connect({ port: await port, host, noDelay: true }))
    })
    return proxy
  }

  /**
   * Runs `act`, and counts its sequential round trips: data that is sent after a response arrived, on any
   * connection, starts the next round trip. The TCP handshake counts as one. Concurrent exchanges count once
   * if `delayMs` is long enough for them to overlap. Background traffic counts too, so keep heartbeats rare.
   */
  async countRoundTrips(act: () => Promise<unknown>): Promise<number> {
    const before = this.#roundTrips
    await act()
    return this.#roundTrips - before
  }

  /** Closes every connection. */
  cut(): void {
    for (const wire of this.#wires) wire.cut()
  }

  /** Silently drops all data of open connections. */
  blackHole(): void {
    for (const wire of this.#wires) wire.dropAll()
  }

  /**
   * Silently drops all data of open and new connections until `reconnect` or `resume`. Closing is dropped
   * too.
   */
  isolate(): void {
    this.#isIsolated = true
    this.blackHole()
  }

  /** Closes isolated connections, and forwards new ones again. */
  reconnect(): void {
    this.#isIsolated = false
    this.cut()
  }

  /**
   * Ends `isolate` as a repaired network does: connections stay open, and TCP delivers the data that was held
   * up.
   */
  resume(): void {
    this.#isIsolated = false
    for (const wire of this.#wires) wire.resume()
  }

  async stop(): Promise<void> {
    this.cut()
    this.#server.close()
    await nextEvent(this.#server, 'close')
  }

  /** Closes one connection. */
  cutOne(): void {
    const wires = [...this.#wires]
    wires[Math.floor(systemRandom.fraction() * wires.length)]?.cut()
  }

  #join(client: Socket, server: Socket): void {
    const [toServer, toClient] = [new Direction(client), new Direction(server)]
    const connectedAtMs = systemClock.monotonic() + 2 * this.delayMs
    const handshake = this.#roundTrips + 1
    // The index in the chain of round trips of the last data that reached the server.
    let asked = handshake
    let answering = true
    const wire: ProxiedConnection = {
      answer: (data) => client.write(data),
      dropNextResponse: () => {
        answering = false
      },
      dropAll: () => {
        toServer.hold()
        toClient.hold()
      },
      resume: () => {
        toServer.resume()
        toClient.resume()
      },
      cut: () => {
        client.destroy()
        server.destroy()
        this.#wires.delete(wire)
      },
    }
    this.#wires.add(wire)
    if (this.#isIsolated) wire.dropAll()
    client.on('data', (data) => {
      this.bytes += data.length
      this.onRequest(data, wire)
      const place = Math.max(this.#roundTrips, handshake) + 1
      toServer.send(this.delayMs + Math.max(0, connectedAtMs - systemClock.monotonic()), () => {
        asked = place
        if (!server.destroyed) server.write(data)
      })
    })
    server.on('data', (data) => {
      this.bytes += data.length
      if (!answering) return wire.cut()
      const place = asked
      toClient.send(this.delayMs, () => {
        this.#roundTrips = Math.max(this.#roundTrips, place)
        if (!client.destroyed) client.write(data)
      })
    })
    server.on('error', () => {})
    client.on('close', () => toServer.send(this.delayMs, wire.cut))
    server.on('close', () => toClient.send(this.delayMs, wire.cut))
  }
}

/** One direction of a connection. It delivers in order, each piece after its delay. */
class Direction {
  readonly #source: Socket
  readonly #underWay: { isDue: boolean; deliver(): void }[] = []
  #isHeld = false

  constructor(source: Socket) {
    this.#source = source
  }

  send(delayMs: number, deliver: () => void): void {
    const piece = { isDue: false, deliver }
    const arrive = () => {
      piece.isDue = true
      this.#deliver()
    }
    this.#underWay.push(piece)
    if (delayMs === 0) arrive()
    else systemClock.after(delayMs, arrive)
  }

  hold(): void {
    this.#isHeld = true
    this.#source.pause()
  }

  resume(): void {
    this.#isHeld = false
    this.#deliver()
    this.#source.resume()
  }

  #deliver(): void {
    while (!this.#isHeld && this.#underWay[0]?.isDue) this.#underWay.shift()?.deliver()
  }
}

export interface ProxiedConnection {
  /** Sends data to the client as if the server had sent it. */
  answer(data: Buffer): void
  /** Forwards requests, but closes the connection at the server's next response. */
  dropNextResponse(): void
  /** Drops data in both directions. */
  dropAll(): void
  /** Ends `dropAll`, and delivers the data that was held up. */
  resume(): void
  cut(): void
}
