// The load on one proxy: as much as it takes, or a fixed rate. Every response is checked.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { systemClock } from '../../../src/base/clock.ts'
import { gapMs, napMs } from '../proxy/open-loop.ts'
import { type Connection, openSocket } from './connection.ts'
import { Http1Connection } from './http1-connection.ts'
import { Http2Connection } from './http2-connection.ts'
import { exchangeOf, type Traffic } from './traffic.ts'

const requestsAtOnce = 50
const streamsPerConnection = 5
/** Fifty handshakes at once would take longer than a turn. */
const handshakesAtOnce = 8
const repeatMs = 200

export class Client {
  /** A connection is listed once for each request that it carries at a time. */
  readonly #slots: readonly Connection[]

  private constructor(slots: readonly Connection[]) {
    this.#slots = slots
  }

  static async connect(port: number, traffic: Traffic): Promise<Client> {
    const open = () => openConnection(port, traffic)
    if (traffic.isClosing) return new Client(Array(handshakesAtOnce).fill(reconnecting(open)))
    const streams = isMultiplexed(traffic) ? streamsPerConnection : 1
    const connections = await Promise.all(Array.from({ length: requestsAtOnce / streams }, open))
    return new Client(connections.flatMap((connection) => Array(streams).fill(connection)))
  }

  /** Asks without a pause, and resolves with the number of responses. */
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

  /** Asks without a pause until there are at least this many responses. */
  async repeat(requests: number): Promise<void> {
    for (let responses = 0; responses < requests; ) responses += await this.saturate(repeatMs)
  }

  /**
   * Asks at random moments, and resolves with the milliseconds from each of them until the response was
   * complete.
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

function isMultiplexed({ protocol }: Traffic): boolean {
  return protocol === 'http2' || protocol === 'grpc'
}

async function openConnection(port: number, traffic: Traffic): Promise<Connection> {
  const exchange = exchangeOf(traffic)
  if (isMultiplexed(traffic)) return new Http2Connection(await openSocket(port, 'h2'), exchange)
  const socket = await openSocket(port, traffic.protocol === 'https' ? 'http/1.1' : undefined)
  return new Http1Connection(socket, exchange)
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
