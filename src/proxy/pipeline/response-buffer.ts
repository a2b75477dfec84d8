// Stores the part of a response that its client has not taken yet, so that the service need not wait.
import { yieldToEventLoop } from '../../base/event-loop.ts'
import { BodyBudgetSpent } from '../../plugins/api/body-hold.ts'
import { BodyStore, type Intake, writeBytes } from '../http/body-store.ts'
import type { BodyHolder } from '../http/request.ts'

/**
 * After this many stored bytes, the source waits for the next turn of the event loop. TLS finishes only one
 * write in a turn, so the source would otherwise outrun the fastest client, and send its response to disk.
 */
const turnBytes = 48 * 1024

export interface ClientSink {
  /** Returns false to pause until `ResponseBuffer.onDrain`. */
  write(chunk: Uint8Array, isOwned: boolean): boolean
  /** Asks for more of the body. */
  resume(): void
  onError(error: unknown): void
}

/** A buffer is created when its sink first asks for a pause. */
export class ResponseBuffer implements Intake {
  readonly canStream = true
  readonly declaredBytes = 0
  readonly memoryBytesMax = writeBytes
  ownsChunks = true
  readonly #store: BodyStore
  readonly #sink: ClientSink
  #client: 'ready' | 'blocked' | 'awaits-disk' | 'closed' = 'blocked'
  #room: 'free' | 'writing' | 'full' | 'needless' = 'free'
  #bytesOfTurn = 0
  #onEmpty: (() => void) | undefined

  constructor(holder: BodyHolder, sink: ClientSink) {
    this.#store = new BodyStore(holder)
    this.#sink = sink
  }

  /** True if the next chunk goes straight to the sink. */
  get isPassing(): boolean {
    return this.#client === 'ready' && this.#store.bytes === 0
  }

  /** Returns false to pause until `ClientSink.resume`. */
  write(chunk: Uint8Array, isOwned: boolean): boolean {
    if (this.#client === 'closed' || chunk.length === 0) return true
    if (this.isPassing) {
      this.#send(chunk, isOwned)
      return true
    }
    this.ownsChunks &&= isOwned
    this.#store.add(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length))
    if (this.#room === 'free') this.#store.findRoom(this)
    if (this.#bytesOfTurn === 0) void yieldToEventLoop().then(() => this.#onTurn())
    this.#bytesOfTurn += chunk.length
    return this.#room === 'free' && this.#bytesOfTurn < turnBytes
  }

  /** Calls `onEmpty` once the sink has taken all bytes. */
  end(onEmpty: () => void): void {
    this.#room = 'needless'
    // A write to the disk may still use the chunks.
    this.ownsChunks &&= !this.#store.hasFile
    this.#store.stopIntake()
    this.#store.count()
    this.#onEmpty = onEmpty
    this.#advance()
  }

  onDrain(): void {
    if (this.#client === 'blocked') this.#client = 'ready'
    this.#advance()
  }

  destroy(): void {
    this.#client = 'closed'
    this.#room = 'needless'
    this.#store.release()
  }

  pause(): void {
    this.#room = 'writing'
  }

  resume(): void {
    this.#room = 'free'
    queueMicrotask(() => this.#advance())
  }

  onNoRoom(): void {
    this.#room = 'full'
    this.#store.count()
    queueMicrotask(() => this.#advance())
  }

  #onTurn(): void {
    this.#bytesOfTurn = 0
    this.#advance()
  }

  /** Gives the sink all that it takes, and then asks the source for more if there is room. Never throws. */
  #advance(fromDisk?: Buffer): void {
    if (this.#client === 'closed') return
    try {
      const before = this.#store.bytes
      if (fromDisk) this.#send(fromDisk, true)
      this.#sendStored()
      if (this.#room === 'full' && (fromDisk || this.#store.bytes < before)) {
        this.#room = 'free'
        this.#store.findRoom(this)
      }
      if (this.#onEmpty && this.isPassing) {
        this.destroy()
        this.#onEmpty()
      } else if (this.#room === 'free' && (this.#bytesOfTurn < turnBytes || this.isPassing))
        this.#sink.resume()
    } catch (error) {
      this.#sink.onError(error)
    }
  }

  #sendStored(): void {
    while (this.#client === 'ready') {
      const next = this.#store.take()
      if (!next) return
      if (next instanceof Promise) void this.#sendFromDisk(next)
      else this.#send(next, this.ownsChunks)
    }
  }

  async #sendFromDisk(reading: Promise<Buffer>): Promise<void> {
    this.#client = 'awaits-disk'
    try {
      this.#advance(await reading)
    } catch (error) {
      if (this.#client === 'awaits-disk') this.#sink.onError(new BodyBudgetSpent(error, 'disk space'))
    }
  }

  #send(chunk: Uint8Array, isOwned: boolean): void {
    const hasRoom = this.#sink.write(chunk, isOwned)
    if (this.#client !== 'closed') this.#client = hasRoom ? 'ready' : 'blocked'
  }
}
