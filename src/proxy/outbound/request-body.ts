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
   * @param chunk    a text, each character a byte, is the whole body
   * @param isOwned  see base/spare-bytes.ts
   */
  onBodyData(chunk: Buffer | string, isOwned?: boolean): void
  /** Also called after the last byte of a body that has broken off. */
  onBodyEnd(): void
}

/** The progress of a sink through the bytes that were read before. */
interface Replay {
  position: number
  /** These unsent chunks follow the file. */
  readonly chunks: Buffer[]
  /** False if an earlier attempt, or an abandoned write to the disk, may still use these chunks. */
  readonly isOnlyUser: boolean
  isRunning: boolean
}

export class RequestBody {
  /** Content-Length. Undefined without one, and for a body that came as a text. */
  readonly declaredBytes: number | undefined
  /** True while no plugin has seen a chunk. */
  ownsChunks = true
  readonly #source: RequestStream
  readonly #request: OutboundRequest
  readonly #receiver: FailureReceiver
  readonly #clock: Clock
  /** The whole body, if it is short and came at once. */
  readonly #text: string | undefined
  #store: BodyStore | undefined
  #canBeSent = true
  #wasSent = false
  #keptBytesMax = Number.POSITIVE_INFINITY
  #bytes = 0
  /** When the newest chunk came, or else the request. */
  #heardAt = 0
  #isReceived = false
  #isPaused = true
  #isReadAhead = false
  #hasRoom = true
  #sink: BodySink | undefined
  #replay: Replay | undefined
  #isDiscarded = false
  /** Set when the body breaks off, and resolved when it is discarded. */
  #delivery: PromiseWithResolvers<void> | undefined

  constructor(source: RequestStream, request: OutboundRequest, receiver: FailureReceiver, clock: Clock) {
    this.#clock = clock
    this.#source = source
    this.#request = request
    this.#receiver = receiver
    // A source that flows has another reader, which would miss a text.
    this.#text = source.readableFlowing ? undefined : source.takeText?.()
    if (this.#text !== undefined) {
      this.#bytes = this.#text.length
      this.#isReceived = true
      return
    }
    const length = request.headers.get('content-length')
    this.declaredBytes = length === undefined ? undefined : Number(length)
    this.#heardAt = clock.monotonic()
    source.pause()
    source.on('data', (chunk: Buffer) => this.isBrokenOff || this.#onData(chunk))
    source.on('end', () => this.isBrokenOff || this.#onEnd())
  }

  /** Bytes read so far. */
  get bytes(): number {
    return this.#bytes
  }

  /** True once the client sends no more. */
  get isReceived(): boolean {
    return this.#isReceived
  }

  /** True if the whole body is in memory already, since it came with its head or a plugin holds it. */
  get isAtHand(): boolean {
    if (this.declaredBytes === undefined) return this.#isReceived
    return !this.#request.bodyHolder || this.hasDeclaredBytes
  }

  /** True once as many bytes have arrived as Content-Length says, whether they were read or not. */
  get hasDeclaredBytes(): boolean {
    return this.#bytes + this.#source.readableLength >= (this.declaredBytes ?? Infinity)
  }

  /** The time for which the client has owed the next byte. */
  get silentMs(): number {
    const isAwaited = !this.#isReceived && !this.hasDeclaredBytes && this.#source.readableLength === 0
    return isAwaited ? this.#clock.monotonic() - this.#heardAt : 0
  }

  /** True while a sink gets the bytes that were read before. */
  get isReplaying(): boolean {
    return this.#replay !== undefined && this.#sink !== undefined
  }

  get isBrokenOff(): boolean {
    return this.#delivery !== undefined
  }

  /** True once the sink has got the whole body. */
  get isEnded(): boolean {
    return this.#isReceived && !this.#replay
  }

  /** True while the client or the disk has to give more. */
  get isFlowing(): boolean {
    return !this.isEnded && !this.#isPaused
  }

  get canBeSent(): boolean {
    return this.#canBeSent
  }

  /** Keeps all further chunks, and tells `sink` of them. The sink has to find room for them in the result. */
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
    if (mayStall) this.#hasRoom = store.keep(true)
    else store.count()
  }

  /** Ends a body with a length where its client has left it. Returns the result of `Exchange.breakOff`. */
  breakOff(): Promise<void> | undefined {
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
   * Gives `sink` a text at once, and all other bytes after `resume`, no faster than it takes them.
   * @param keptBytesMax  with more bytes, the body can't be sent again. Infinity keeps it even without room
   *   in the budget.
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

  /** A body with more bytes can't be sent again. */
  keepAtMost(bytes: number): void {
    this.#keptBytesMax = bytes
    if (this.#bytes > bytes || (!this.#hasRoom && Number.isFinite(bytes))) this.release()
  }

  pause(): void {
    this.#isPaused = true
    if (!this.isBrokenOff) this.#source.pause()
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

  /** Reads and drops the rest, or the client's connection could not be reused. */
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
    this.#heardAt = this.#clock.monotonic()
    // A plugin that begins to read later may keep the chunks. It listens beside this object, or it stops the
    // flow and pulls them.
    const isOnlyReader = this.#source.readableFlowing === true && this.#source.listenerCount('data') === 1
    this.ownsChunks &&= this.#request.isBodyUntouched === true && isOnlyReader
    const isOwned = this.ownsChunks && !this.#canBeSent
    if (this.#canBeSent) this.#keep(chunk)
    if (this.#sink && this.#replay) this.#replay.chunks.push(chunk)
    else if (this.#sink) this.#sink.onBodyData(chunk, isOwned)
    // A plugin that does not await the body has begun its flow. The rest waits for the connection.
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
    if (this.#bytes <= this.#keptBytesMax) this.#hasRoom &&= store.keep(isArriving)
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
