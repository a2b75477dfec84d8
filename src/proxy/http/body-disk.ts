// One worker's disk budget for one kind of bodies (streamable or not), and the blocks that each body
// occupies.
import { admits, type Capacity, capacityOf } from '../../base/admission.ts'
import { codeOf } from '../../base/errors.ts'
import { type BlockFile, blockBytes } from '../../base/os/block-file.ts'

/** The disk cannot take a body because of other traffic. */
export class DiskCrowded extends Error {
  constructor(message: string, cause?: unknown) {
    super(message, { cause })
  }
}

const onlyReserveLeft = Object.assign(new Error('working_dir has only its reserved space left'), {
  code: 'ENOSPC',
})

/** See `ProxyCounters` for the meaning of each counter. */
export type DiskLack = 'diskBudgetSpentAt' | 'diskFailedAt'

export interface BodyDiskOptions {
  readonly file: BlockFile
  readonly bytesMax: number
  /** Bounds the bodies that can stream and those that cannot, together. */
  readonly workerBytesMax: number
  /** Bounds the memory of the bytes that wait for a slow disk. */
  readonly pendingBytesMax: () => number
  readonly counters: { add(name: 'diskBodyBytes', amount: number): void; get(name: 'diskBodyBytes'): number }
  /** See `DiskSpace.admits`. */
  hasSpace(heldBytes: number, bytes: number): Promise<boolean> | boolean
  /** @param isSystemError  true for an operating system error, and false for a limit of the gateway */
  onLack(lack: DiskLack, isSystemError: boolean): void
}

export class BodyDisk {
  readonly file: BodyDiskOptions['file']
  readonly onLack: BodyDiskOptions['onLack']
  readonly #options: BodyDiskOptions
  readonly #capacity: Capacity
  readonly #blocksByDestination = new Map<string, number>()
  #blocks = 0
  #pendingBytes = 0

  constructor(options: BodyDiskOptions) {
    this.file = options.file
    this.onLack = options.onLack
    this.#options = options
    this.#capacity = capacityOf(Math.ceil(options.bytesMax / blockBytes))
  }

  get blocks(): number {
    return this.#blocks
  }

  /** @throws {DiskCrowded} */
  allocate(destination: string, count: number): number[] {
    const { pendingBytesMax, workerBytesMax, counters } = this.#options
    if (this.#pendingBytes > pendingBytesMax()) throw new DiskCrowded('the disk is too slow')
    const held = this.#blocksByDestination.get(destination) ?? 0
    const isWorkerFull = counters.get('diskBodyBytes') + (count - 1) * blockBytes >= workerBytesMax
    if (count > 0 && (isWorkerFull || !admits(this.#capacity, this.#blocks, held, count))) {
      this.onLack('diskBudgetSpentAt', false)
      throw new DiskCrowded('proxy.body_disk_budget is exhausted')
    }
    this.#count(destination, count)
    return Array.from({ length: count }, () => this.file.allocate())
  }

  /** Fails like a full disk unless the file system can spare all pending bytes. */
  async requireSpace(destination: string): Promise<void> {
    const heldBytes = (this.#blocksByDestination.get(destination) ?? 0) * blockBytes
    if (!(await this.#options.hasSpace(heldBytes, this.#pendingBytes))) throw onlyReserveLeft
  }

  free(destination: string, blocks: readonly number[]): void {
    this.#count(destination, -blocks.length)
    this.file.free(blocks)
  }

  addPending(bytes: number): void {
    this.#pendingBytes += bytes
  }

  #count(destination: string, blocks: number): void {
    const held = (this.#blocksByDestination.get(destination) ?? 0) + blocks
    if (held === 0) this.#blocksByDestination.delete(destination)
    else this.#blocksByDestination.set(destination, held)
    this.#blocks += blocks
    this.#options.counters.add('diskBodyBytes', blocks * blockBytes)
  }
}

/** The blocks of one body. */
export class BodyFile {
  readonly #disk: BodyDisk
  readonly #destination: string
  readonly #blocks: number[] = []
  /** The position of the first block, which `dropBefore` moves. */
  #start = 0
  #isClosed = false
  /**
   * Settles after the last operation. Operations run one at a time, so that no block is freed while it is in
   * use.
   */
  #idle: Promise<void> = Promise.resolve()

  constructor(disk: BodyDisk, destination: string) {
    this.#disk = disk
    this.#destination = destination
  }

  /**
   * Writes `chunks` at `position`. After a failure, the bytes before `position` can still be read.
   * @throws {DiskCrowded}, and operating system errors
   */
  write(position: number, chunks: readonly Buffer[]): Promise<void> {
    return this.#enqueue(async () => {
      const disk = this.#disk
      const bytes = chunks.reduce((sum, chunk) => sum + chunk.length, 0)
      const before = this.#blocks.length
      const missing = Math.max(0, Math.ceil((position + bytes - this.#start) / blockBytes) - before)
      for (const block of disk.allocate(this.#destination, missing)) this.#blocks.push(block)
      disk.addPending(bytes)
      try {
        const blocks = this.#blocks.slice(this.#indexOf(position))
        if (!blocks.every((block) => disk.file.hasSpace(block))) await disk.requireSpace(this.#destination)
        const rest = [...chunks]
        for (const { block, from, to } of this.#runs(position, position + bytes))
          await disk.file.write(block, from % blockBytes, shiftBytes(rest, to - from))
      } catch (error) {
        disk.onLack('diskFailedAt', error !== onlyReserveLeft)
        disk.free(this.#destination, this.#blocks.splice(before))
        const code = codeOf(error)
        if (code === 'EMFILE' || code === 'ENFILE')
          throw new DiskCrowded('no file descriptors are left', error)
        const isFull = code === 'ENOSPC' || code === 'EDQUOT'
        throw isFull && disk.blocks > before ? new DiskCrowded('the disk is full', error) : error
      } finally {
        disk.addPending(-bytes)
      }
    })
  }

  /** Fills `target` from `position`. */
  read(position: number, target: Buffer): Promise<void> {
    return this.#enqueue(async () => {
      for (const { block, from, to } of this.#runs(position, position + target.length))
        await this.#disk.file.read(block, from % blockBytes, target.subarray(from - position, to - position))
    })
  }

  /** Frees the complete blocks before `position`, or keeps them for the next writes. */
  dropBefore(position: number, keepsBlocks: boolean): void {
    this.#enqueue(async () => {
      const blocks = this.#blocks.splice(0, this.#indexOf(position))
      this.#start += blocks.length * blockBytes
      if (keepsBlocks) this.#blocks.push(...blocks)
      else this.#disk.free(this.#destination, blocks)
    }).catch(ignore)
  }

  close(): void {
    this.#isClosed = true
    void this.#idle.then(() => this.#disk.free(this.#destination, this.#blocks.splice(0)))
  }

  #indexOf(position: number): number {
    return Math.floor((position - this.#start) / blockBytes)
  }

  /** Splits a range into runs of adjacent blocks, each of which takes one system call. */
  *#runs(position: number, end: number) {
    for (let from = position, to = from; from < end; from = to) {
      const block = this.#blocks[this.#indexOf(from)] as number
      for (let next = block; to < end && this.#blocks[this.#indexOf(to)] === next; next++)
        to = Math.min(end, to + blockBytes - (to % blockBytes))
      yield { block, from, to }
    }
  }

  #enqueue(operation: () => Promise<void>): Promise<void> {
    if (this.#isClosed) return Promise.reject(new Error('the request has ended'))
    const done = this.#idle.then(operation)
    this.#idle = done.catch(ignore)
    return done
  }
}

/** Removes the first `bytes` from `chunks`, and returns them. */
export function shiftBytes(chunks: Buffer[], bytes: number): Buffer[] {
  const parts: Buffer[] = []
  for (let left = bytes; left > 0; ) {
    const chunk = chunks.shift() as Buffer
    if (chunk.length > left) chunks.unshift(chunk.subarray(left))
    parts.push(chunk.subarray(0, left))
    left -= chunk.length
  }
  return parts
}

function ignore(): void {}
