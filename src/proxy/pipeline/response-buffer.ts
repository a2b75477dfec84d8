// Stores the part of a response that its client has not read yet, so that the service need not wait.
import { yieldToEventLoop } from '../../base/event-loop.ts'
import { BodyBudgetSpent } from '../../plugins/api/body-hold.ts'
import { BodyStore, type Intake, writeBytes } from '../http/body-store.ts'
import type { BodyHolder } from '../http/request.ts'

/**
 * After this many stored bytes, the source waits for the next event loop iteration. TLS finishes only one
 * write per iteration, so the source would otherwise outrun even the fastest client, and its response would
 * be spilled to disk.
 */
const bytesPerTickMax = 48 * 1024

export interface BufferOwner extends BodyHolder {
  /** Becomes false under memory pressure. */
  readonly buffersResponse: boolean
}

export interface ClientSink {
  /** Returns false to pause until `ResponseBuffer.onDrain`. */
  write(chunk: Uint8Array, isOwned: boolean): boolean
  /** Resumes reading the body. */
  resume(): void
  onError(error: unknown): void
}

/** A buffer is created when its sink first signals backpressure. */
export class ResponseBuffer implements Intake {
  readonly canStream = true
  readonly declaredBytes = 0
  readonly memoryBytesMax = writeBytes
  ownsChunks = true
  readonly #owner: BufferOwner
  readonly #store: BodyStore
  readonly #sink: ClientSink
  #client: 'ready' | 'blocked' | 'awaits-disk' | 'closed' = 'blocked'
  /**
   * Whether the store can accept more: `writing` while it spills to disk, `full` without space in the budget,
   * and `needless` once the body has ended.
   */
  #storeState: 'free' | 'writing' | 'full' | 'needless' = 'free'
  #bytesThisTick = 0
  #onEmpty: (() => void) | undefined

  constructor(owner: BufferOwner, sink: ClientSink) {
    this.#owner = owner
    this.#store = new BodyStore(owner)
    this.#sink = sink
  }

  /** True if the next chunk goes straight to the sink. */
  get isPassing(): boolean {
    return this.#client === 'ready' && this.#store.bytes === 0
  }

  /**
   * Under memory pressure, the source waits until the client has caught up. Otherwise each of thousands of
   * buffers would hold one more chunk, for which it then finds no space.
   */
  get #acceptsMore(): boolean {
    if (this.#storeState !== 'free') return false
    return this.isPassing || (this.#bytesThisTick < bytesPerTickMax && this.#owner.buffersResponse)
  }

  /** Returns false to pause until `ClientSink.resume`. */
  write(chunk: Uint8Array, isOwned: boolean): boolean {
    if (this.#client === 'closed' || chunk.length === 0) return true
    if (this.isPassing) {
      this.#send(chunk, isOwned)
      return this.isPassing || this.#owner.buffersResponse
    }
    this.ownsChunks &&= isOwned
    this.#store.add(Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length))
    if (this.#storeState === 'free') this.#store.findSpace(this)
    if (this.#bytesThisTick === 0) void yieldToEventLoop().then(() => this.#onNextTick())
    this.#bytesThisTick += chunk.length
    return this.#acceptsMore
  }

  /** Calls `onEmpty` once the sink has taken all bytes. */
  end(onEmpty: () => void): void {
    this.#storeState = 'needless'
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
    this.#storeState = 'needless'
    this.#store.release()
  }

  pause(): void {
    this.#storeState = 'writing'
  }

  resume(): void {
    this.#storeState = 'free'
    queueMicrotask(() => this.#advance())
  }

  onNoCapacity(): void {
    this.#storeState = 'full'
    this.#store.count()
    queueMicrotask(() => this.#advance())
  }

  #onNextTick(): void {
    this.#bytesThisTick = 0
    this.#advance()
  }

  /** Sends as much as the sink accepts, and then resumes the source if the store has space. Never throws. */
  #advance(fromDisk?: Buffer): void {
    if (this.#client === 'closed') return
    try {
      const before = this.#store.bytes
      if (fromDisk) this.#send(fromDisk, true)
      this.#sendStored()
      if (this.#storeState === 'full' && (fromDisk || this.#store.bytes < before)) {
        this.#storeState = 'free'
        this.#store.findSpace(this)
      }
      if (this.#onEmpty && this.isPassing) {
        this.destroy()
        this.#onEmpty()
      } else if (this.#acceptsMore) this.#sink.resume()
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
    const canWriteMore = this.#sink.write(chunk, isOwned)
    if (this.#client !== 'closed') this.#client = canWriteMore ? 'ready' : 'blocked'
  }
}
