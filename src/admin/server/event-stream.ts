// Streams the log to one client as server-sent events.
//
// A stream has a cursor in the log. It reads pages from the datastore until the cursor reaches the position
// that this node has applied, then forwards events live. After a gap, or while its client is slow, it reads
// pages again, so at most one page is buffered per client.
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { JsonObject } from '../../base/json.ts'
import type { Position } from '../../base/stamp.ts'
import type { EventFilter, LoggedChange, LogPage } from '../../event-log/event-pages.ts'
import {
  EventResponse,
  eventFields,
  type Field,
  type StreamClient,
  type StreamDeps,
} from './event-response.ts'
import type { LogView, LogWatcher } from './log-view.ts'

export interface StreamOptions extends StreamClient {
  /** Position before the first event; undefined starts with the next event applied. */
  readonly since: Position | undefined
  readonly filter: EventFilter
  /** Redacts secrets. */
  readonly show: (event: LoggedChange) => JsonObject
  readonly log: LogView
  /** Undefined if the client only wants changes, not member events. */
  readonly watchMembers?: ((onChange: (member: JsonObject) => void) => { end(): void }) | undefined
}

/** The last event that the client has. */
interface Cursor {
  readonly position: Position
  /** Undefined if the position comes from the client. */
  readonly digest: string | undefined
}

/** A page is buffered for every slow client; this size still allows thousands of events a second. */
const pageEvents = 100

/** Pause between reads while the datastore is unreachable. */
const retryMs = 1000

export class EventStream implements LogWatcher {
  readonly #options: StreamOptions
  readonly #clock: Clock
  readonly #response: EventResponse
  #cursor: Cursor
  /** True while applied events are forwarded, false while pages are read. */
  #isLive = false
  #isReading = false
  /** True if events were applied, but not forwarded, since the last read began. */
  #hasGap = false

  constructor(options: StreamOptions, deps: StreamDeps) {
    const { log, since } = options
    this.#options = options
    this.#clock = deps.clock
    this.#response = new EventResponse(options, deps)
    this.#cursor = since === undefined ? log.applied() : { position: since, digest: undefined }
  }

  start(): void {
    if (this.#response.start(() => this.#onHeartbeat())) this.#begin()
  }

  /** Ends the response. The client may reconnect with the id of its last event. */
  stop(): void {
    this.#response.stop()
  }

  apply(events: readonly LoggedChange[]): void {
    try {
      for (const event of events) this.#forward(event)
    } catch (error) {
      this.#response.fail(error)
    }
  }

  onGap(): void {
    this.#isLive = false
    this.#hasGap = true
    void this.#catchUp()
  }

  #begin(): void {
    const { log, since, watchMembers } = this.#options
    // An id alone is not an event, but a client that is disconnected before the first event resumes from it.
    this.#response.write([this.#id])
    const changes = log.watch(this)
    const members = watchMembers?.((member) => this.#writeEvent('member', member))
    this.#response.signal.addEventListener('abort', () => {
      this.#isLive = false
      changes.end()
      members?.end()
    })
    if (since === undefined) this.#isLive = true
    else void this.#catchUp()
  }

  #forward(event: LoggedChange): void {
    const next = this.#cursor.position + 1
    if (!this.#isLive || event.position < next) return
    if (event.position === next && !this.#response.isFull) this.#send(event)
    else this.onGap()
  }

  /** Sends pages until the cursor reaches the applied position. Never rejects. */
  async #catchUp(): Promise<void> {
    if (this.#isReading) return
    this.#isReading = true
    try {
      while (!this.#isLive && !this.#response.hasEnded) await this.#sendPage()
    } catch (error) {
      this.#response.fail(error)
    }
    this.#isReading = false
  }

  /** Sends one page, up to the applied position: this node already serves every change that it streams. */
  async #sendPage(): Promise<void> {
    const { log } = this.#options
    await this.#response.waitForDrain()
    this.#hasGap = false
    const applied = log.applied().position
    const page = await this.#readPage()
    if (!page) return
    for (const event of this.#checkHistory(page) ? page.events : []) {
      await this.#response.waitForDrain()
      if (event.position > log.applied().position) break
      this.#send(event)
    }
    // If the log's head is below the position applied before the read, the database has a different history
    // (e.g. after a restore). This node will detect that and reload, which calls `onGap`.
    const isBehind = this.#cursor.position < log.applied().position && page.head.position >= applied
    // Set in the same tick as `applied` is read: an event in between would be lost.
    this.#isLive = !isBehind && !this.#hasGap && !this.#response.hasEnded
  }

  /** Returns undefined, after `retryMs`, if the datastore is unreachable. */
  async #readPage(): Promise<LogPage | undefined> {
    try {
      return await this.#options.log.read({ after: this.#cursor.position, size: pageEvents })
    } catch (error) {
      if (codeOf(error) !== 'datastore-away') throw error
      await this.#clock.sleep(retryMs, this.#response.signal)
      return undefined
    }
  }

  /**
   * Moves the cursor and sends a `reset` if the log does not continue from it. Returns false if the page's
   * events must not be sent.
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

  #onHeartbeat(): void {
    // The id skips events that the filter left out, should the client reconnect.
    if (!this.#response.isFull) this.#response.write([['', 'heartbeat'], this.#id])
    // The write buffer is full. Switch to `#catchUp`, which disconnects the client if it stays full for too
    // long.
    else if (this.#isLive) this.onGap()
  }

  get #id(): Field {
    return ['id', this.#cursor.position]
  }

  #writeEvent(name: string, data: JsonObject): void {
    this.#response.write([this.#id, ...eventFields(name, data)])
  }
}
