// A response of server-sent events (https://html.spec.whatwg.org/multipage/server-sent-events.html).
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { Clock, Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'

export interface StreamTimes {
  /** Proxies close idle connections, often after 60 s. */
  readonly heartbeatMs: number
  /** Time after which a client that reads nothing is disconnected. */
  readonly stallMs: number
}

export interface StreamDeps extends StreamTimes {
  readonly clock: Clock
  readonly logger: Logger
  /** `onEnd` is called once, when the stream ends. */
  readonly onEnd: () => void
}

export interface StreamClient {
  readonly response: ServerResponse
  /** The client's address, for log lines. */
  readonly client: string
}

/** A field without a name is a comment. */
export type Field = readonly [name: string, value: string | number]

/** The value has no line break, as JSON escapes them. */
export function eventFields(name: string, data: object): Field[] {
  return [
    ['event', name],
    ['data', JSON.stringify(data)],
  ]
}

export class EventResponse {
  readonly #response: ServerResponse
  readonly #client: string
  readonly #deps: StreamDeps
  readonly #ending = new AbortController()
  #heartbeat: Timer | undefined

  constructor({ response, client }: StreamClient, deps: StreamDeps) {
    this.#response = response
    this.#client = client
    this.#deps = deps
  }

  /** Aborts when the stream ends. */
  get signal(): AbortSignal {
    return this.#ending.signal
  }

  get hasEnded(): boolean {
    return this.signal.aborted
  }

  /** True while the response's write buffer is full. */
  get isFull(): boolean {
    return this.#response.writableNeedDrain
  }

  /** Sends the head. Returns false if the client has disconnected while its request was read. */
  start(onHeartbeat: () => void, type = 'text/event-stream'): boolean {
    const response = this.#response
    if (response.destroyed) {
      this.#finish()
      return false
    }
    response.once('close', () => this.#finish())
    response.on('error', (error) => this.#deps.logger.debug('event stream aborted', { error }))
    response.writeHead(200, {
      'Content-Type': `${type}; charset=utf-8`,
      'Cache-Control': 'no-cache',
      // Turns off nginx's response buffering.
      'X-Accel-Buffering': 'no',
      // A keep-alive connection would delay the listener's shutdown.
      Connection: 'close',
    })
    this.#scheduleHeartbeat(onHeartbeat)
    return true
  }

  stop(): void {
    // A client that does not read would never receive a graceful end either.
    if (this.isFull) this.#response.destroy()
    else this.#response.end()
    this.#finish()
  }

  fail(error: unknown): void {
    this.#deps.logger.error('event stream failed', { client: this.#client, error })
    this.stop()
  }

  write(fields: readonly Field[]): void {
    if (this.hasEnded) return
    const lines = fields.map(([name, value]) => `${name}: ${value}\n`)
    this.#response.write(`${lines.join('')}\n`)
  }

  /** Resolves when the response accepts more data, or the stream has ended. */
  async waitForDrain(): Promise<void> {
    const { clock, stallMs, logger } = this.#deps
    if (this.hasEnded || !this.isFull) return
    const stall = clock.after(stallMs, () => {
      logger.warn('event stream closed: client does not read', { client: this.#client, stallMs })
      this.#response.destroy()
      this.#finish()
    })
    await once(this.#response, 'drain', { signal: this.signal }).catch(() => undefined)
    stall.cancel()
  }

  #scheduleHeartbeat(onHeartbeat: () => void): void {
    this.#heartbeat = this.#deps.clock.after(this.#deps.heartbeatMs, () => {
      this.#scheduleHeartbeat(onHeartbeat)
      onHeartbeat()
    })
  }

  #finish(): void {
    if (this.hasEnded) return
    this.#ending.abort()
    this.#heartbeat?.cancel()
    this.#deps.onEnd()
  }
}
