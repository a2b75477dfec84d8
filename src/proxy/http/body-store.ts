// The bytes of a body that the gateway holds: the first part may be on disk, and the rest is in memory. An
// arriving body uses spare memory if there is any, or else the disk. Failing both, it streams or waits for
// memory. A hold is the body's reservation in the worker's memory budget.
import { blockBytes } from '../../base/os/block-file.ts'
import { freeBytes } from '../../base/spare-bytes.ts'
import { appendChunk, BodyBudgetSpent, smallBodyBytes } from '../../plugins/api/body-hold.ts'
import { tinyBodyBytes, type UploadHold } from './body-account.ts'
import { type BodyFile, DiskCrowded, shiftBytes } from './body-disk.ts'
import type { BodyHolder } from './request.ts'

/** The source that reads an arriving body into the store. */
export interface Intake {
  /**
   * True if the body can be streamed instead of stored. It then never waits for memory, and has a smaller
   * budget: a quarter of the memory budget, and on disk `DiskSpace.shareBytes` or a fifth of
   * `proxy.body_disk_budget`.
   */
  readonly canStream: boolean
  /** A larger body can only be held on disk. */
  readonly memoryBytesMax: number
  /**
   * Content-Length, or 0. A large body waits until there is memory for all of it, so that it never waits half
   * read.
   */
  readonly declaredBytes: number
  /** See base/spare-bytes.ts. */
  readonly ownsChunks?: boolean
  pause(): void
  resume(): void
  /** @param error  its cause explains why the disk did not take the body */
  onNoCapacity(error: BodyBudgetSpent): void
}

const noDisk = new Error('no temporary file is used, since proxy.body_disk_budget is 0')

/** A body on disk gathers this much for one write, if memory is spare. */
export const writeBytes = 8 * blockBytes

/**
 * The budget does not count the result of a read. So a read returns one block per this many bytes on disk,
 * and at most four blocks.
 */
const fileBytesPerReadBlock = 32 * blockBytes

export class BodyStore {
  readonly #holder: BodyHolder
  #hold: UploadHold | undefined
  #file: BodyFile | undefined
  #fileBytes = 0
  /** The part of `#fileBytes` that `take` has removed. */
  #takenBytes = 0
  #chunks: Buffer[] = []
  #memoryBytes = 0
  #intake: Intake | undefined
  /** True while a write for `#intake` is in progress. */
  #isWriting = false
  /** The error of the last write, if it failed. */
  #diskError: unknown
  #memoryWait: Promise<void> | undefined

  constructor(holder: BodyHolder) {
    this.#holder = holder
  }

  get bytes(): number {
    return this.#fileBytes - this.#takenBytes + this.#memoryBytes
  }

  get hasFile(): boolean {
    return this.#file !== undefined
  }

  get fileBytes(): number {
    return this.#fileBytes
  }

  /** The bytes after `fileBytes`. */
  get chunks(): readonly Buffer[] {
    return this.#chunks
  }

  get hold(): UploadHold {
    this.#hold ??= this.#holder.holdBody()
    return this.#hold
  }

  add(chunk: Buffer): void {
    this.#memoryBytes += chunk.length
    appendChunk(this.#chunks, chunk, this.#memoryBytes)
  }

  /** Counts a body that the request can do without. Returns false if it does not fit in the budget. */
  keep(isArriving: boolean): boolean {
    if (!this.#hold && this.bytes <= (isArriving ? tinyBodyBytes : smallBodyBytes)) return true
    this.hold.setStreamable(false)
    this.hold.setArriving(isArriving)
    return this.hold.keep(this.#memoryBytes)
  }

  /**
   * Finds memory or disk space for the bytes that were added, and pauses the `intake` of a large body
   * meanwhile.
   */
  findSpace(intake: Intake): void {
    if (this.bytes <= tinyBodyBytes) return
    if (this.#isWriting) {
      this.#pauseIfLarge(intake)
      return
    }
    const { hold } = this
    this.#intake = intake
    hold.setStreamable(intake.canStream)
    hold.setArriving(true)
    const mayStay = this.#fileBytes > 0 ? this.#memoryBytes < writeBytes : this.bytes <= intake.memoryBytesMax
    const skipsDisk = !hold.hasDisk || (this.#diskError && this.#mayWaitForMemory(intake))
    if (skipsDisk && !intake.canStream) this.#waitForMemory(intake)
    else if (mayStay && hold.keepSpare(this.#memoryBytes)) return
    else if (hold.hasDisk) void this.#moveToDisk(intake)
    else this.#giveUp(intake)
  }

  async #moveToDisk(intake: Intake): Promise<void> {
    const bytes = this.#memoryBytes
    this.#isWriting = true
    this.#pauseIfLarge(intake)
    this.#file ??= this.hold.openFile()
    const writeError = await this.#file
      .write(this.#fileBytes, [...this.#chunks])
      .catch((error: unknown) => error)
    if (this.#intake !== intake) return
    this.#isWriting = false
    this.#diskError = writeError
    if (writeError && intake.canStream) return this.#giveUp(intake)
    if (writeError) intake.resume()
    if (writeError) return this.#waitForMemory(intake)
    const rest = this.#memoryBytes > bytes ? Buffer.from(this.join().subarray(bytes)) : undefined
    this.#fileBytes += bytes
    if (intake.ownsChunks) this.#chunks.forEach(freeBytes)
    this.#dropChunks()
    if (rest) this.add(rest)
    intake.resume()
    if (rest && this.#intake === intake) this.findSpace(intake)
  }

  /**
   * A small body keeps being read, since it needs no budget once it is complete. A body that can stream waits
   * only for the disk, so it can pause earlier.
   */
  #pauseIfLarge(intake: Intake): void {
    if (this.bytes > (intake.canStream ? this.hold.chunkBytes : smallBodyBytes)) intake.pause()
  }

  /**
   * A tmpfs can be smaller than the memory budget, so memory may be used up to the worker's share of the
   * disk.
   */
  #mayWaitForMemory({ memoryBytesMax }: Intake): boolean {
    const { space } = this.hold
    return this.bytes <= Math.max(memoryBytesMax, space?.isMemory ? space.shareBytes : 0)
  }

  /** A body beyond the worker's share is too large by itself, even if other bodies crowd the disk. */
  #giveUp(intake: Intake): void {
    const cause = this.#diskError ?? noDisk
    const isTooLarge = this.bytes > (this.hold.space?.shareBytes ?? this.bytes)
    const reason = isTooLarge ? new Error('the body is too large for the disk', { cause }) : cause
    intake.onNoCapacity(new BodyBudgetSpent(reason, 'disk space'))
  }

  #waitForMemory(intake: Intake): void {
    if (!this.#mayWaitForMemory(intake)) {
      this.#giveUp(intake)
      return
    }
    const isSmall = this.bytes <= smallBodyBytes
    const wait = this.hold.need(Math.max(this.#memoryBytes, isSmall ? 0 : intake.declaredBytes))
    if (wait) this.#pauseIfLarge(intake)
    if (wait === this.#memoryWait) return
    this.#memoryWait = wait
    const isCurrent = () => this.#intake === intake && this.#memoryWait === wait
    const cause = () => new DiskCrowded('the disk has no room either', this.#diskError ?? noDisk)
    wait?.then(
      () => isCurrent() && intake.resume(),
      () => isCurrent() && intake.onNoCapacity(new BodyBudgetSpent(cause())),
    )
  }

  /** Stops looking for space. A write that is in progress is ignored, since its bytes are still in memory. */
  stopIntake(): void {
    this.#intake = undefined
    this.#isWriting = false
    this.#memoryWait = undefined
    this.#hold?.setArriving(false)
  }

  /** Counts the bytes in memory whether or not they fit in the budget, and ends a wait. */
  count(): void {
    this.#hold?.release()
    this.#hold?.count(this.#memoryBytes)
  }

  /** @param position  below `fileBytes` */
  async readBlock(position: number): Promise<Buffer> {
    const blocks = Math.max(1, Math.min(4, Math.floor(this.bytes / fileBytesPerReadBlock)))
    const { chunkBytes } = this.hold
    const bytes = chunkBytes < blockBytes ? chunkBytes : blocks * blockBytes
    const block = Buffer.allocUnsafe(Math.min(bytes, this.#fileBytes - position))
    await (this.#file as BodyFile).read(position, block)
    return block
  }

  /**
   * Removes the first bytes, for a store that serves as a queue. Calls must not overlap.
   * @returns  undefined if there are none, or if they are being written. The intake is resumed when that
   *   write ends
   */
  take(): Buffer | Promise<Buffer> | undefined {
    if (this.#takenBytes < this.#fileBytes) return this.#takeFromFile()
    if (this.#isWriting) return undefined
    this.closeFile()
    const bytes = Math.min(this.#chunks[0]?.length ?? 0, blockBytes)
    this.#memoryBytes -= bytes
    this.#hold?.count(this.#memoryBytes)
    return shiftBytes(this.#chunks, bytes)[0]
  }

  async #takeFromFile(): Promise<Buffer> {
    const bytes = await this.readBlock(this.#takenBytes)
    this.#takenBytes += bytes.length
    // If other bodies got the blocks of a full queue, its intake would have to wait until it is empty.
    this.#file?.dropBefore(this.#takenBytes, Boolean(this.#intake && this.#diskError))
    return bytes
  }

  /**
   * Brings all bytes into memory, once the budget allows it.
   * @throws {BodyBudgetSpent}
   */
  async load(): Promise<void> {
    if (this.bytes > smallBodyBytes) await this.hold.need(this.bytes)
    else this.#hold?.release()
    if (this.#fileBytes === 0) this.closeFile()
    if (!this.#file) return
    const complete = Buffer.allocUnsafe(this.bytes)
    let at = this.#fileBytes
    for (const chunk of this.#chunks) at += chunk.copy(complete, at)
    await this.#file.read(0, complete.subarray(0, this.#fileBytes)).catch((error) => {
      throw new BodyBudgetSpent(error)
    })
    // The body can have been released meanwhile.
    if (!this.#file) return
    this.closeFile()
    this.#chunks = [complete]
    this.#memoryBytes = complete.length
  }

  /** Returns the bytes in memory as one buffer. */
  join(): Buffer {
    if (this.#chunks.length !== 1) this.#chunks = [Buffer.concat(this.#chunks)]
    return this.#chunks[0] as Buffer
  }

  release(): void {
    this.stopIntake()
    this.closeFile()
    this.#dropChunks()
  }

  #dropChunks(): void {
    this.#chunks = []
    this.#memoryBytes = 0
    this.#memoryWait = undefined
    this.#hold?.release()
  }

  closeFile(): void {
    this.#file?.close()
    this.#file = undefined
    this.#fileBytes = 0
    this.#takenBytes = 0
  }
}
