// The load on one proxy: as much as the proxy can handle, or a fixed rate. Every response is checked.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { systemClock } from '../../../src/base/clock.ts'
import { shuffledTokens } from './callers.ts'
import { type Connection, openSocket } from './connection.ts'
import { EventStream } from './event-stream.ts'
import { Http1Connection } from './http1-connection.ts'
import { Http2Connection } from './http2-connection.ts'
import { gapMs, napMs } from './pace.ts'
import { type Exchange, exchangeOf, hasTls, isMultiplexed, type Traffic } from './traffic.ts'

const requestsAtOnce = 50
const streamsPerConnection = 5

export class Client {
  /** A connection is listed once for each request that it carries at a time. */
  readonly #slots: readonly Connection[]

  private constructor(slots: readonly Connection[]) {
    this.#slots = slots
  }

  static async connect(
    port: number,
    traffic: Traffic,
    atOnce = traffic.atOnce ?? requestsAtOnce,
  ): Promise<Client> {
    const nextToken = traffic.hasTokens && shuffledTokens()
    const credentials = nextToken && { nextCredential: () => `authorization: Bearer ${nextToken()}` }
    const exchange = { ...exchangeOf(traffic), ...credentials }
    const open = () => openConnection(port, traffic, exchange)
    if (traffic.isClosing) return new Client(Array(atOnce).fill(reconnecting(open)))
    const streams = isMultiplexed(traffic) && !traffic.hasEvents ? streamsPerConnection : 1
    const connections = await Promise.all(Array.from({ length: Math.ceil(atOnce / streams) }, open))
    return new Client(connections.flatMap((connection) => Array(streams).fill(connection)))
  }

  /** Connects without TLS, for an exchange that is no kind of everyday traffic. */
  static async connectPlain(port: number, exchange: Exchange, atOnce = requestsAtOnce): Promise<Client> {
    const open = async () => new Http1Connection(await openSocket(port), exchange)
    return new Client(await Promise.all(Array.from({ length: atOnce }, open)))
  }

  get atOnce(): number {
    return this.#slots.length
  }

  /** Sends requests without a pause, and resolves with the number of responses. */
  async saturate(durationMs: number): Promise<number> {
    const endMs = systemClock.monotonic() + durationMs
    let responses = 0
    const keepBusy = async (slot: Connection) => {
      do {
        await slot.ask()
        responses++
      } while (systemClock.monotonic() < endMs)
    }
    await Promise.all(this.#slots.map(keepBusy))
    return responses
  }

  /** Sends this many requests without a pause. */
  async repeat(requests: number): Promise<void> {
    let left = requests
    const keepBusy = async (slot: Connection) => {
      while (left-- > 0) await slot.ask()
    }
    await Promise.all(this.#slots.map(keepBusy))
  }

  /**
   * Sends requests at random moments, and resolves with the milliseconds from each of them until the response
   * was complete.
   */
  async pace(requestsPerS: number, durationMs: number): Promise<number[]> {
    const free = [...this.#slots]
    const nap = new Int32Array(new SharedArrayBuffer(4))
    const tookMs: number[] = []
    const failures: unknown[] = []
    const ask = async (slot: Connection, dueMs: number) => {
      await slot.ask().catch((error) => failures.push(error))
      tookMs.push(systemClock.monotonic() - dueMs)
      free.push(slot)
    }
    let dueMs = systemClock.monotonic()
    const endMs = dueMs + durationMs
    while (dueMs < endMs || free.length < this.#slots.length) {
      const nowMs = Math.min(systemClock.monotonic(), endMs)
      for (; dueMs < nowMs && free.length > 0; dueMs += gapMs(requestsPerS))
        void ask(free.shift() as Connection, dueMs)
      await nextTurn()
      if (failures.length > 0) throw failures[0]
      Atomics.wait(nap, 0, 0, napMs)
    }
    return tookMs
  }

  close(): void {
    for (const slot of this.#slots) slot.close()
  }
}

async function openConnection(port: number, traffic: Traffic, exchange: Exchange): Promise<Connection> {
  if (traffic.hasEvents) return EventStream.open(port, traffic, exchange)
  if (isMultiplexed(traffic)) return new Http2Connection(await openSocket(port, 'h2'), exchange)
  const socket = await openSocket(port, hasTls(traffic) ? 'http/1.1' : undefined)
  const connection = new Http1Connection(socket, exchange)
  if (traffic.protocol === 'websocket') await connection.upgrade()
  if (traffic.protocol === 'tcp') connection.omitHeads()
  return connection
}

function reconnecting(open: () => Promise<Connection>): Connection {
  return {
    async ask() {
      const connection = await open()
      await connection.ask().finally(() => connection.close())
    },
    close() {},
  }
}
