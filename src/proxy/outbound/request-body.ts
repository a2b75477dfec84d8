// The body of a request on its way to the upstream. Its beginning is kept as long as it may have to be sent
// again.

import assert from 'node:assert/strict'
import { BodyBudgetSpent, smallBodyBytes } from '../../plugins/api/body-hold.ts'
import { uncountedHolder } from '../http/body-account.ts'
import { BodyStore } from '../http/body-store.ts'
import type { RequestStream } from '../http/request.ts'
import type { FailureReceiver, OutboundRequest } from './outbound.ts'

/** Gets a body from its beginning. */
export interface BodySink {
  /**
   * @param chunk    a text, each character a byte, is the whole body
   * @param isSpare  see base/spare-bytes.ts
   */
  onBodyData(chunk: Buffer | string, isSpare?: boolean): void
  onBodyEnd(): void
}

/** The progress of a sink through the part of the body that is on disk. */
interface Replay {
  position: number
  isReading: boolean
}

export class RequestBody {
  readonly #source: RequestStream
  readonly #request: OutboundRequest
  readonly #receiver: FailureReceiver
  /** The whole body, if it is short and came at once. */
  readonly #text: string | undefined
  #store: BodyStore | undefined
  #canBeSent = true
  #keptBytesMax = Number.POSITIVE_INFINITY
  #bytes = 0
  #isReceived = false
  #isPaused = true
  #isReadAhead = false
  #hasRoom = true
  /** True while the sink may still have many kept bytes in memory. */
  #isQueued = false
  #sink: BodySink | undefined
  #replay: Replay | undefined

  constructor(source: RequestStream, request: OutboundRequest, receiver: FailureReceiver) {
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
    // The body is read once there is a connection.
    source.pause()
    source.on('data', (chunk: Buffer) => this.#onData(chunk))
    source.on('end', () => {
      this.#isReceived = true
      if (!this.#replay) this.#sink?.onBodyEnd()
      this.#freeIfUnused()
    })
  }

  /** Bytes read so far. */
  get bytes(): number {
    return this.#bytes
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

  /**
   * Gives `sink` the bytes that were read before, and the rest after `resume`. If bytes are on disk, all wait
   * for `resume`.
   * @param keptBytesMax  with more bytes, the body can't be sent again. Infinity keeps it even without room
   *   in the budget.
   */
  sendTo(sink: BodySink, keptBytesMax: number): void {
    assert(this.#canBeSent, 'a body is sent from its beginning')
    const chunks = this.#store?.chunks
    this.#isReadAhead = false
    this.#isQueued = this.#bytes > smallBodyBytes
    this.#replay = this.#store?.fileBytes ? { position: 0, isReading: false } : undefined
    this.#sink = sink
    this.keepAtMost(keptBytesMax)
    if (!this.#replay) this.#sendFromMemory(sink, chunks)
  }

  /** A body with more bytes can't be sent again. */
  keepAtMost(bytes: number): void {
    this.#keptBytesMax = bytes
    if (this.#bytes > bytes || (!this.#hasRoom && Number.isFinite(bytes))) this.release()
  }

  /** The sink has passed on all that it got. */
  onSent(): void {
    this.#isQueued = false
    this.#freeIfUnused()
  }

  pause(): void {
    this.#isPaused = true
    this.#source.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (!this.#replay) this.#source.resume()
    else if (!this.#replay.isReading) void this.#sendFromDisk(this.#replay)
  }

  /** The body won't be sent again. */
  release(): void {
    this.#canBeSent = false
    this.#freeIfUnused()
  }

  /** Reads and drops the rest, or the client's connection could not be reused. */
  discard(): void {
    this.#sink = undefined
    this.#isQueued = false
    this.release()
    if (!this.#isReceived) this.#source.resume()
  }

  #sendFromMemory(sink: BodySink, chunks: readonly Buffer[] | undefined): void {
    if (this.#text !== undefined) sink.onBodyData(this.#text)
    else if (chunks) for (const chunk of chunks) sink.onBodyData(chunk)
    if (this.#isReceived) sink.onBodyEnd()
  }

  /** Sends one block. Any call of the sink can end its attempt, and begin another one. */
  async #sendFromDisk(replay: Replay): Promise<void> {
    const store = this.#store
    const sink = this.#sink
    if (!store || !sink) return
    try {
      replay.isReading = true
      const block = await store.readBlock(replay.position).catch((error) => {
        throw new BodyBudgetSpent(error)
      })
      if (this.#sink !== sink) return
      replay.isReading = false
      replay.position += block.length
      sink.onBodyData(block, true)
      if (this.#sink === sink && replay.position === store.fileBytes) {
        this.#replay = undefined
        this.#isQueued = store.bytes - store.fileBytes > smallBodyBytes
        this.#sendFromMemory(sink, store.chunks)
        this.#freeIfUnused()
      }
      if (this.#sink === sink && !this.#isPaused) this.resume()
    } catch (error) {
      if (this.#sink === sink) this.#receiver.onBodyError?.(error)
    }
  }

  #onData(chunk: Buffer): void {
    this.#bytes += chunk.length
    // A plugin that begins to read later may keep the chunks. It listens beside this object, or it stops the
    // flow and pulls them.
    const isOnlyReader = this.#source.readableFlowing === true && this.#source.listenerCount('data') === 1
    const isSpare = this.#request.isBodyUntouched === true && isOnlyReader && !this.#canBeSent
    if (this.#canBeSent) this.#keep(chunk)
    if (this.#sink) this.#sink.onBodyData(chunk, isSpare)
    // A plugin that does not await the body has begun its flow. The rest waits for the connection.
    else if (this.#canBeSent) this.pause()
  }

  #keep(chunk: Buffer): void {
    const store = this.#openStore()
    store.add(chunk)
    if (this.#isReadAhead) return
    const isArriving = this.#bytes !== Number(this.#request.headers.get('content-length'))
    if (this.#bytes <= this.#keptBytesMax) this.#hasRoom &&= store.keep(isArriving)
    this.keepAtMost(this.#keptBytesMax)
  }

  #openStore(): BodyStore {
    this.#store ??= new BodyStore(this.#request.bodyHolder ?? uncountedHolder)
    return this.#store
  }

  #freeIfUnused(): void {
    if (this.#canBeSent || this.#isQueued || (this.#replay && this.#sink)) return
    this.#store?.release()
    this.#store = undefined
    if (this.#isReceived) this.#receiver.onBodyReleased?.()
  }
}
