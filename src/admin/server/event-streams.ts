// Tracks open event streams and limits their number.
import type { Clock } from '../../base/clock.ts'
import { heartbeatMs } from '../../base/http/server-events.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { tooManyStreams } from './errors.ts'
import type { StreamDeps, StreamTimes } from './event-response.ts'
import { EventStream, type StreamOptions } from './event-stream.ts'
import type { LogView } from './log-view.ts'

export interface StreamLimits extends StreamTimes {
  /** Each stream costs the main thread about 30 µs per change (measured). */
  readonly streamsMax: number
}

export const streamLimits: StreamLimits = Object.freeze({
  streamsMax: 64,
  heartbeatMs,
  stallMs: 30_000,
})

interface Stream {
  start(): void
  stop(): void
}

/** Outlives the Koa app, which a reload replaces. */
export class EventStreams {
  readonly #deps: { readonly clock: Clock; readonly logger: Logger }
  readonly #limits: StreamLimits
  readonly #open = new Set<Stream>()
  #lastRead: Promise<unknown> = Promise.resolve()
  #isStopped = false

  constructor(
    { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
    limits: StreamLimits = streamLimits,
  ) {
    this.#deps = { clock, logger }
    this.#limits = limits
  }

  /** @throws {AdminError} 503 if `streamsMax` streams are open, or the node is stopping */
  open(options: StreamOptions): void {
    this.add((deps) => new EventStream({ ...options, log: this.#queueReads(options.log) }, deps))
  }

  /**
   * Starts a stream of any kind under the same limits.
   * @throws the same errors as `open`
   */
  add(create: (deps: StreamDeps) => Stream): void {
    const { streamsMax, ...times } = this.#limits
    if (this.#isStopped || this.#open.size >= streamsMax) throw tooManyStreams(this.#open.size)
    const stream: Stream = create({ ...this.#deps, ...times, onEnd: () => this.#open.delete(stream) })
    this.#open.add(stream)
    stream.start()
  }

  /** Makes clients reconnect, e.g. after a change of tokens. */
  endAll(): void {
    for (const stream of this.#open) stream.stop()
  }

  stop(): void {
    this.#isStopped = true
    this.endAll()
  }

  /** Runs one read at a time, so all streams together use one datastore connection. */
  #queueReads(log: LogView): LogView {
    return {
      read: (request) => {
        const page = this.#lastRead.then(() => log.read(request))
        this.#lastRead = page.catch(() => undefined)
        return page
      },
      applied: () => log.applied(),
      watch: (watcher) => log.watch(watcher),
    }
  }
}
