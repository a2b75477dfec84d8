// The body of a request on its way to the upstream. Its beginning is kept as long as it may have to be sent
// again.

import assert from 'node:assert/strict'
import type { Clock } from '../../base/clock.ts'
import { BodyBudgetSpent, smallBodyBytes } from '../../plugins/api/body-hold.ts'
import { uncountedHolder } from '../http/body-account.ts'
import { BodyStore } from '../http/body-store.ts'
import type { RequestStream } from '../http/request.ts'
import type { FailureReceiver, OutboundRequest } from './outbound.ts'

/** Gets a body from its beginning. */
export interface BodySink {
  /**
   * @param chunk    if this is a string (latin1), it is the entire body
   * @param isOwned  true if the sink may free the chunk's memory after use; see base/spare-bytes.ts
   */
  onBodyData(chunk: Buffer | string, isOwned?: boolean): void
  /** Also called after the last byte of a body that was truncated by a client disconnect. */
  onBodyEnd(): void
}

/** The progress of a sink through the bytes that were read before. */
interface Replay {
  position: number
  /** The unsent chunks in memory, which follow the part of the body that is on disk. */
  readonly chunks: Buffer[]
  /** False if an earlier attempt, or an abandoned write to the disk, may still use these chunks. */
  readonly isOnlyUser: boolean
  isRunning: boolean
}

/** The smallest high-water mark of an HTTP/1.1 body. An upstream connection takes about as much memory. */
const backedUpBytes = 16 * 1024

export class RequestBody {
  /** Content-Length. Undefined without one, and for a body that arrived as a single string. */
  readonly declaredBytes: number | undefined
  /** True while no plugin has seen a chunk. */
  ownsChunks = true
  readonly #source: RequestStream
  readonly #request: OutboundRequest
  readonly #receiver: FailureReceiver
  readonly #clock: Clock
  /** The entire body as a latin1 string, if it is short and arrived in one piece. */
  readonly #text: string | undefined
  #store: BodyStore | undefined
  #canBeSent = true
  #wasSent = false
  #keptBytesMax = Number.POSITIVE_INFINITY
  #bytes = 0
  /** When the last chunk arrived, or the request if no chunk has arrived yet. */
  #lastDataAt = 0
  #isReceived = false
  #isPaused = true
  #isReadAhead = false
  #fitsBudget = true
  #sink: BodySink | undefined
  #replay: Replay | undefined
  #isDiscarded = false
  /**
   * Set when the client disconnects and the received part is still being delivered, and resolved when it is
   * discarded.
   */
  #delivery: PromiseWithResolvers<void> | undefined

  constructor(source: RequestStream, request: OutboundRequest, receiver: FailureReceiver, clock: Clock) {
    this.#clock = clock
    this.#source = source
    this.#request = request
    this.#receiver = receiver
    // A flowing source has another reader, which would miss the body if it were taken as a string.
    this.#text = source.readableFlowing ? undefined : source.takeText?.()
    if (this.#text !== undefined) {
      this.#bytes = this.#text.length
      this.#isReceived = true
      return
    }
    const length = request.headers.get('content-length')
    this.declaredBytes = length === undefined ? undefined : Number(length)
    this.#lastDataAt = clock.monotonic()
    source.pause()
    source.on('data', (chunk: Buffer) => this.isClientDisconnected || this.#onData(chunk))
    source.on('end', () => this.isClientDisconnected || this.#onEnd())
  }

  /** Bytes read so far. */
  get bytes(): number {
    return this.#bytes
  }

  /** True once the client sends no more. */
  get isReceived(): boolean {
    return this.#isReceived
  }

  /** True if the entire body is in memory already, since it came with its head or a plugin holds it. */
  get isInMemory(): boolean {
    if (this.declaredBytes === undefined) return this.#isReceived
    return !this.#request.bodyHolder || this.hasDeclaredBytes
  }

  /** True once as many bytes have arrived as Content-Length declares, whether they were read or not. */
  get hasDeclaredBytes(): boolean {
    return this.#bytes + this.#source.readableLength >= (this.declaredBytes ?? Infinity)
  }

  /** True if unread bytes pile up in memory, where the body budget does not count them. */
  get isBackedUp(): boolean {
    return !this.#isReceived && this.#source.readableLength >= backedUpBytes
  }

  /** How long the gateway has been waiting for the client's next byte. */
  get silentMs(): number {
    const isAwaited = !this.#isReceived && !this.hasDeclaredBytes && this.#source.readableLength === 0
    return isAwaited ? this.#clock.monotonic() - this.#lastDataAt : 0
  }

  /** True while a sink gets the bytes that were read before. */
  get isReplaying(): boolean {
    return this.#replay !== undefined && this.#sink !== undefined
  }

  get isClientDisconnected(): boolean {
    return this.#delivery !== undefined
  }

  /** True once the sink has received the entire body. */
  get isEnded(): boolean {
    return this.#isReceived && !this.#replay
  }

  /** True while more data is expected from the client or the disk. */
  get isFlowing(): boolean {
    return !this.isEnded && !this.#isPaused
  }

  get canBeSent(): boolean {
    return this.#canBeSent
  }

  /**
   * Buffers all further chunks, and passes them to `sink`. The sink must reserve space for them in the
   * returned store.
   */
  readAhead(sink: BodySink): BodyStore {
    this.#isReadAhead = true
    this.#replay = undefined
    this.#sink = sink
    return this.#openStore()
  }

  endReadAhead(): void {
    const store = this.#openStore()
    // `count` ignores a small body, although thousands of them can stall.
    const mayStall = this.#bytes < (this.declaredBytes ?? 0) && this.#bytes <= smallBodyBytes
    this.#sink = undefined
    this.pause()
    if (mayStall) this.#fitsBudget = store.keep(true)
    else store.count()
  }

  /**
   * Ends a body with a Content-Length at the point where its client disconnected. Returns the result for
   * `Exchange.finishWithoutClient`.
   */
  truncate(): Promise<void> | undefined {
    const source = this.#source
    const bytes = this.#bytes + source.readableLength
    if (this.#isDiscarded || bytes === 0 || this.declaredBytes === undefined) return undefined
    this.#delivery = Promise.withResolvers()
    // A destroyed stream emits no more data, but it still returns the bytes that it has.
    const rest: Buffer | null = source.read(source.readableLength)
    if (rest) this.#onData(rest)
    this.#onEnd()
    source.resume()
    return this.#delivery.promise
  }

  /**
   * Passes a string body to `sink` immediately, and any other body after `resume`, with backpressure.
   * @param keptBytesMax  a larger body cannot be resent. Infinity keeps the body even if the memory budget is
   *   exhausted.
   */
  sendTo(sink: BodySink, keptBytesMax: number): void {
    assert(this.#canBeSent, 'a body is sent from its beginning')
    const store = this.#store
    this.#isReadAhead = false
    this.#replay = store?.bytes
      ? {
          position: 0,
          chunks: [...store.chunks],
          isOnlyUser: !this.#wasSent && !store.hasFile,
          isRunning: false,
        }
      : undefined
    this.#wasSent = true
    this.#sink = sink
    this.keepAtMost(keptBytesMax)
    if (this.#text !== undefined) sink.onBodyData(this.#text)
    if (this.isEnded) sink.onBodyEnd()
  }

  /** Sets how much of the body is kept for a retry. A larger body cannot be resent. */
  keepAtMost(bytes: number): void {
    this.#keptBytesMax = bytes
    if (this.#bytes > bytes || (!this.#fitsBudget && Number.isFinite(bytes))) this.release()
  }

  pause(): void {
    this.#isPaused = true
    if (!this.isClientDisconnected) this.#source.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (!this.#replay) this.#source.resume()
    else if (!this.#replay.isRunning) void this.#sendReplay(this.#replay)
  }

  /** The body won't be sent again. */
  release(): void {
    this.#canBeSent = false
    this.#freeIfUnused()
  }

  /** Reads and drops the rest of the body. Otherwise the client's connection could not be reused. */
  discard(): void {
    this.#isDiscarded = true
    this.#delivery?.resolve()
    this.#sink = undefined
    this.release()
    if (!this.#isReceived) this.#source.resume()
  }

  /** Sends until the sink pauses. Any call of the sink can end its attempt, and begin another one. */
  async #sendReplay(replay: Replay): Promise<void> {
    const store = this.#store
    const sink = this.#sink
    if (!store || !sink) return
    try {
      replay.isRunning = true
      while (!this.#isPaused && this.#replay === replay) {
        const isOnDisk = replay.position < store.fileBytes
        const chunk = isOnDisk
          ? await store
              .readBlock(replay.position)
              .catch((error) => Promise.reject(new BodyBudgetSpent(error)))
          : (replay.chunks.shift() as Buffer)
        if (this.#sink !== sink) return
        replay.position += chunk.length
        sink.onBodyData(chunk, isOnDisk || (replay.isOnlyUser && this.ownsChunks && !this.#canBeSent))
        if (this.#sink !== sink) return
        if (replay.position >= store.fileBytes && replay.chunks.length === 0) this.#endReplay()
      }
      replay.isRunning = false
    } catch (error) {
      if (this.#sink === sink) this.#receiver.onBodyError?.(error)
    }
  }

  #endReplay(): void {
    this.#replay = undefined
    if (this.#isReceived) this.#sink?.onBodyEnd()
    else if (!this.#isPaused) this.#source.resume()
    this.#freeIfUnused()
  }

  #onData(chunk: Buffer): void {
    this.#bytes += chunk.length
    this.#lastDataAt = this.#clock.monotonic()
    // A plugin that begins to read later may keep the chunks. It either adds its own `data` listener, or
    // pauses the stream and reads them.
    const isOnlyReader = this.#source.readableFlowing === true && this.#source.listenerCount('data') === 1
    this.ownsChunks &&= this.#request.isBodyUntouched === true && isOnlyReader
    const isOwned = this.ownsChunks && !this.#canBeSent
    if (this.#canBeSent) this.#keep(chunk)
    if (this.#sink && this.#replay) this.#replay.chunks.push(chunk)
    else if (this.#sink) this.#sink.onBodyData(chunk, isOwned)
    // A plugin that does not await the body has made the stream flow. The rest waits for the connection.
    else if (this.#canBeSent) this.pause()
  }

  #onEnd(): void {
    this.#isReceived = true
    if (!this.#replay) this.#sink?.onBodyEnd()
    this.#freeIfUnused()
  }

  #keep(chunk: Buffer): void {
    const store = this.#openStore()
    store.add(chunk)
    if (this.#isReadAhead) return
    const isArriving = this.#bytes !== this.declaredBytes
    if (this.#bytes <= this.#keptBytesMax) this.#fitsBudget &&= store.keep(isArriving)
    this.keepAtMost(this.#keptBytesMax)
  }

  #openStore(): BodyStore {
    this.#store ??= new BodyStore(this.#request.bodyHolder ?? uncountedHolder)
    return this.#store
  }

  #freeIfUnused(): void {
    if (this.#canBeSent || this.isReplaying) return
    this.#store?.release()
    this.#store = undefined
    if (this.#isReceived) this.#receiver.onBodyReleased?.()
  }
}
