// An open-loop load generator, which sends requests at a fixed rate however long the responses take. Each
// request's latency counts from its scheduled time, not from when a connection became free. So a stalled
// server is charged for every request that it delayed. It runs as a separate process, `node open-loop.ts
// <plan as JSON>`, since the benchmark blocks while it reads a large report.
import { connect, type Socket } from 'node:net'
import { systemClock } from '../../../src/base/clock.ts'
import { gapMs, napMs } from '../everyday/pace.ts'

export interface OpenLoopPlan {
  readonly port: number
  readonly path: string
  /** Request headers, by name. */
  readonly headers: Readonly<Record<string, string>>
  readonly requestsPerS: number
  readonly seconds: number
  /** The number of keep-alive connections. A request waits if none is free. */
  readonly connections: number
}

/** The arrays list the requests in the order of their scheduled times. */
export interface OpenLoopResult {
  /** On the clock of systemClock.monotonic(), which processes of one machine share. */
  readonly dueMs: readonly number[]
  /** From the scheduled time until the response was complete. */
  readonly tookMs: readonly number[]
}

/** A server that sends no response for this long is broken. */
const patienceMs = 30_000

class OpenLoop {
  readonly #request: string
  readonly #plan: OpenLoopPlan
  readonly #free: Connection[] = []
  /** The numbers of the requests that are due and wait for a connection. */
  readonly #waiting: number[] = []
  readonly #dueMs: number[] = []
  readonly #tookMs: number[] = []
  readonly #nap = new Int32Array(new SharedArrayBuffer(4))
  #answered = 0
  #endMs = Number.POSITIVE_INFINITY

  constructor(plan: OpenLoopPlan) {
    this.#plan = plan
    const fields = Object.entries({ Host: `127.0.0.1:${plan.port}`, ...plan.headers })
    const lines = fields.map(([name, value]) => `${name}: ${value}\r\n`)
    this.#request = `GET ${plan.path} HTTP/1.1\r\n${lines.join('')}\r\n`
  }

  async run(): Promise<OpenLoopResult> {
    const { connections, port, requestsPerS, seconds } = this.#plan
    const opened = Array.from({ length: connections }, () => new Connection(port, this.#settle))
    await Promise.all(opened.map((connection) => connection.opened))
    this.#free.push(...opened)
    const startMs = systemClock.monotonic()
    this.#endMs = Math.min(this.#endMs, startMs + seconds * 1000)
    let nextMs = startMs
    for (let nowMs = startMs; nextMs < this.#endMs || this.#answered < this.#dueMs.length; ) {
      for (; nextMs <= nowMs && nextMs < this.#endMs; nextMs += gapMs(requestsPerS))
        this.#waiting.push(this.#dueMs.push(nextMs) - 1)
      this.#send()
      const open = this.#dueMs.length - this.#answered
      if (nowMs > this.#endMs + patienceMs) throw new Error(`${open} requests were not answered`)
      const leftMs = nextMs - systemClock.monotonic()
      if (leftMs > napMs) Atomics.wait(this.#nap, 0, 0, open === 0 ? leftMs - napMs : napMs)
      await yieldToEventLoop()
      nowMs = systemClock.monotonic()
    }
    for (const connection of opened) connection.close()
    return { dueMs: this.#dueMs, tookMs: this.#tookMs }
  }

  /** Stops the load before the planned duration is over. */
  stop(): void {
    this.#endMs = systemClock.monotonic()
  }

  /**
   * Sends the due requests while connections are free. The connection that has been idle the longest is used
   * first.
   */
  #send(): void {
    const count = Math.min(this.#waiting.length, this.#free.length)
    const connections = this.#free.splice(0, count)
    for (const [i, number] of this.#waiting.splice(0, count).entries())
      connections[i]?.ask(number, this.#request)
  }

  readonly #settle = (number: number, connection: Connection): void => {
    this.#tookMs[number] = systemClock.monotonic() - (this.#dueMs[number] as number)
    this.#answered++
    this.#free.push(connection)
  }
}

/** Yields to the event loop, so that sockets can deliver received data. */
function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

const headEnd = '\r\n\r\n'

/**
 * One connection with one request at a time. Accepts responses with 200 and a Content-Length, and throws for
 * any other.
 */
class Connection {
  readonly opened: Promise<void>
  readonly #socket: Socket
  #number = -1
  #head = ''
  /** The remaining bytes of the body. Undefined until the response head is complete. */
  #missing: number | undefined

  constructor(port: number, settle: (number: number, connection: Connection) => void) {
    const buffer = Buffer.allocUnsafe(65_536)
    const hear = (length: number) => {
      if (this.#take(buffer, length)) settle(this.#number, this)
      return true
    }
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true, onread: { buffer, callback: hear } })
    this.opened = new Promise((resolve) => this.#socket.once('connect', resolve))
    this.#socket.once('close', this.#refuse)
  }

  ask(number: number, request: string): void {
    this.#number = number
    this.#socket.write(request, 'latin1')
  }

  close(): void {
    this.#socket.off('close', this.#refuse).destroy()
  }

  readonly #refuse = (): void => {
    throw new Error('the server closed a connection')
  }

  /** True when the response is complete. */
  #take(bytes: Buffer, length: number): boolean {
    let body = length
    if (this.#missing === undefined) {
      this.#head += bytes.toString('latin1', 0, length)
      const end = this.#head.indexOf(headEnd)
      if (end < 0) return false
      const size = /\r\ncontent-length: *(\d+)/i.exec(this.#head)?.[1]
      if (!this.#head.startsWith('HTTP/1.1 200 ') || size === undefined)
        throw new Error(`expected 200 and a Content-Length, got\n${this.#head.slice(0, end)}`)
      this.#missing = Number(size)
      body = this.#head.length - end - headEnd.length
      this.#head = ''
    }
    this.#missing -= body
    if (this.#missing > 0) return false
    this.#missing = undefined
    return true
  }
}

if (import.meta.main) {
  const plan = JSON.parse(process.argv[2] as string) as OpenLoopPlan
  const loop = new OpenLoop(plan)
  process.stdin.unref().once('data', () => loop.stop())
  const result = await loop.run()
  process.stdout.write(
    JSON.stringify(result, (_, value) => (typeof value === 'number' ? rounded(value) : value)),
  )
}

/** Rounds to microseconds, which are precise enough. */
function rounded(ms: number): number {
  return Math.round(ms * 1000) / 1000
}
