// Streams the log to one client as server-sent events
// (https://html.spec.whatwg.org/multipage/server-sent-events.html).
//
// A stream has a cursor in the log. It reads pages from the datastore until the cursor reaches the position
// that this node has applied, then forwards events live. After a gap, or while its client is slow, it reads
// pages again, so at most one page is buffered per client.
import { once } from 'node:events'
import type { ServerResponse } from 'node:http'
import type { Clock, Timer } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { JsonObject } from '../../base/json.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position } from '../../base/stamp.ts'
import type { EventFilter, LoggedChange, LogPage } from '../../event-log/event-pages.ts'
import type { LogView, LogWatcher } from './log-view.ts'

export interface StreamOptions {
  readonly response: ServerResponse
  /** The client's address, for log lines. */
  readonly client: string
  /** Position before the first event; undefined starts with the next event applied. */
  readonly since: Position | undefined
  readonly filter: EventFilter
  /** Redacts secrets. */
  readonly show: (event: LoggedChange) => JsonObject
  readonly log: LogView
  /** Undefined if the client wants changes alone. */
  readonly watchMembers?: ((onChange: (member: JsonObject) => void) => { end(): void }) | undefined
}

export interface StreamTimes {
  /** Proxies close idle connections, often after 60 s. */
  readonly heartbeatMs: number
  /** Time after which a client that reads nothing is disconnected. */
  readonly stallMs: number
}

export interface StreamDeps extends StreamTimes {
  readonly clock: Clock
  readonly logger: Logger
  /** Called once. */
  readonly onEnd: () => void
}

/** The last event that the client has. */
interface Cursor {
  readonly position: Position
  /** Undefined if the position comes from the client. */
  readonly digest: string | undefined
}

type Field = readonly [name: string, value: string | number]

/** A page is buffered for every slow client; this size still allows thousands of events a second. */
const pageEvents = 100

/** Pause between reads while the datastore is unreachable. */
const retryMs = 1000

export class EventStream implements LogWatcher {
  readonly #options: StreamOptions
  readonly #deps: StreamDeps
  readonly #ending = new AbortController()
  #cursor: Cursor
  /** True while applied events are forwarded, false while pages are read. */
  #isLive = false
  #isReading = false
  /** True if events were applied, but not forwarded, since the last read began. */
  #hasGap = false
  #heartbeat: Timer | undefined
  readonly #subscriptions: { end(): void }[] = []

  constructor(options: StreamOptions, deps: StreamDeps) {
    const { log, since } = options
    this.#options = options
    this.#deps = deps
    this.#cursor = since === undefined ? log.applied() : { position: since, digest: undefined }
  }

  start(): void {
    // The client may have disconnected while its request was read.
    if (this.#options.response.destroyed) this.#finish()
    else this.#begin()
  }

  /** Ends the response. The client may reconnect with the id of its last event. */
  stop(): void {
    const { response } = this.#options
    // A client that does not read would not read the end either.
    if (response.writableNeedDrain) response.destroy()
    else response.end()
    this.#finish()
  }

  apply(events: readonly LoggedChange[]): void {
    try {
      for (const event of events) this.#forward(event)
    } catch (error) {
      this.#fail(error)
    }
  }

  onGap(): void {
    this.#isLive = false
    this.#hasGap = true
    void this.#catchUp()
  }

  #begin(): void {
    const { response, log, since, watchMembers } = this.#options
    response.once('close', () => this.#finish())
    response.on('error', (error) => this.#deps.logger.debug('event stream aborted', { error }))
    response.writeHead(200, {
      'Content-Type': 'text/event-stream; charset=utf-8',
      'Cache-Control': 'no-cache',
      // Turns off nginx's response buffering.
      'X-Accel-Buffering': 'no',
      // A kept connection would delay the stop of the listener.
      Connection: 'close',
    })
    // An id alone is no event, but a client that is disconnected before the first event resumes from it.
    this.#write([['id', this.#cursor.position]])
    this.#scheduleHeartbeat()
    this.#subscriptions.push(log.watch(this))
    if (watchMembers) this.#subscriptions.push(watchMembers((member) => this.#writeEvent('member', member)))
    if (since === undefined) this.#isLive = true
    else void this.#catchUp()
  }

  #forward(event: LoggedChange): void {
    const next = this.#cursor.position + 1
    if (!this.#isLive || event.position < next) return
    if (event.position === next && !this.#options.response.writableNeedDrain) this.#send(event)
    else this.onGap()
  }

  /** Sends pages until the cursor reaches the applied position. Never rejects. */
  async #catchUp(): Promise<void> {
    if (this.#isReading) return
    this.#isReading = true
    try {
      while (!this.#isLive && !this.#hasEnded) await this.#sendPage()
    } catch (error) {
      this.#fail(error)
    }
    this.#isReading = false
  }

  /** Sends one page, up to the applied position: this node already serves every change that it streams. */
  async #sendPage(): Promise<void> {
    const { log } = this.#options
    await this.#waitForDrain()
    this.#hasGap = false
    const applied = log.applied().position
    const page = await this.#readPage()
    if (!page) return
    for (const event of this.#checkHistory(page) ? page.events : []) {
      await this.#waitForDrain()
      if (event.position > log.applied().position) break
      this.#send(event)
    }
    // A head below the position applied before the read belongs to another history. This node will detect
    // that and reload, which calls `onGap`.
    const isBehind = this.#cursor.position < log.applied().position && page.head.position >= applied
    // Set in the same tick as `applied` is read: an event in between would be lost.
    this.#isLive = !isBehind && !this.#hasGap && !this.#hasEnded
  }

  /** Returns undefined, after `retryMs`, if the datastore is unreachable. */
  async #readPage(): Promise<LogPage | undefined> {
    try {
      return await this.#options.log.read({ after: this.#cursor.position, size: pageEvents })
    } catch (error) {
      if (codeOf(error) !== 'datastore-away') throw error
      await this.#deps.clock.sleep(retryMs, this.#ending.signal)
      return undefined
    }
  }

  /**
   * Moves the cursor and sends a `reset` if the log does not continue from it. False if its events don't
   * follow.
   */
  #checkHistory({ head, firstKept, digest }: LogPage): boolean {
    const { position, digest: known } = this.#cursor
    if (position > head.position || (known !== undefined && digest !== null && known !== digest)) {
      this.#reset(head, 'other-history')
      return false
    }
    if (position < firstKept - 1) this.#reset({ position: firstKept - 1, digest: undefined }, 'pruned')
    else if (digest !== null) this.#cursor = { position, digest }
    return true
  }

  #reset(cursor: Cursor, reason: 'other-history' | 'pruned'): void {
    const { position } = cursor
    this.#cursor = cursor
    this.#writeEvent('reset', { position, reason })
  }

  #send(event: LoggedChange): void {
    const { position, digest, entity, operation } = event
    const { filter, show } = this.#options
    this.#cursor = { position, digest }
    if (filter.entity !== undefined && filter.entity !== entity) return
    if (filter.operation !== undefined && filter.operation !== operation) return
    this.#writeEvent('change', show(event))
  }

  #scheduleHeartbeat(): void {
    const { clock, heartbeatMs } = this.#deps
    this.#heartbeat = clock.after(heartbeatMs, () => {
      this.#scheduleHeartbeat()
      const { response } = this.#options
      // The id skips events that the filter left out, should the client reconnect.
      if (!response.writableNeedDrain) this.#write([['', 'heartbeat'], this.#id])
      // The connection is full: `#catchUp` measures for how long.
      else if (this.#isLive) this.onGap()
    })
  }

  get #id(): Field {
    return ['id', this.#cursor.position]
  }

  #writeEvent(name: string, data: JsonObject): void {
    this.#write([this.#id, ['event', name], ['data', JSON.stringify(data)]])
  }

  /** A field without a name is a comment. Values have no line breaks, as JSON escapes them. */
  #write(fields: readonly Field[]): void {
    if (this.#hasEnded) return
    const lines = fields.map(([name, value]) => `${name}: ${value}\n`)
    this.#options.response.write(`${lines.join('')}\n`)
  }

  /** Resolves when the response accepts more data, or the stream has ended. */
  async #waitForDrain(): Promise<void> {
    const { response, client } = this.#options
    const { clock, stallMs, logger } = this.#deps
    if (this.#hasEnded || !response.writableNeedDrain) return
    const stall = clock.after(stallMs, () => {
      logger.warn('event stream closed: client does not read', { client, stallMs })
      response.destroy()
      this.#finish()
    })
    await once(response, 'drain', { signal: this.#ending.signal }).catch(() => undefined)
    stall.cancel()
  }

  #fail(error: unknown): void {
    this.#deps.logger.error('event stream failed', { client: this.#options.client, error })
    this.stop()
  }

  get #hasEnded(): boolean {
    return this.#ending.signal.aborted
  }

  #finish(): void {
    if (this.#hasEnded) return
    this.#ending.abort()
    this.#isLive = false
    this.#heartbeat?.cancel()
    for (const subscription of this.#subscriptions) subscription.end()
    this.#deps.onEnd()
  }
}
