// The memory that one worker may use for bodies. Destinations (routes and APIs) share it by the rule in
// base/admission.ts.
//
// One request at a time may overdraw: its bodies then count neither for its destination nor for the worker.
// So a body that is larger than the budget can pass, and half-read bodies that wait for each other's memory
// finish one after the other.
//
// Bodies that can stream are counted separately, in memory and on disk, so that they never cause another body
// to be rejected.

import { admits, type Capacity, capacityOf } from '../../base/admission.ts'
import type { Clock } from '../../base/clock.ts'
import { type Memory, unlimitedMemory } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'
import { BodyDisk, type BodyDiskOptions, type DiskLack } from './body-disk.ts'
import { BodyQueue } from './body-queue.ts'

/** Once the held bodies reach this total, it is worth running garbage collection when they are released. */
const burstBytes = 16 * 2 ** 20

/** One event loop iteration can read this much, so even a fast disk falls that far behind. */
const diskBacklogBytes = 64 * 2 ** 20

/** Larger bodies wait until the node has enough free memory to process them. */
const largeBodyBytes = 512 * 1024

/** A plugin that joins, decodes, parses and encodes a body allocates this many times its size. */
const processingFactor = 6

/** See `ProxyCounters` for the meaning of each counter. */
type BodyCounter = 'heldBodyBytes' | 'diskBodyBytes' | 'bodiesWaiting' | 'bodiesNotHeld' | 'bodiesRefused'

export interface BodyCounters {
  add(counter: BodyCounter | DiskLack, amount: number): void
  get(counter: BodyCounter | DiskLack | 'open'): number
}

/** The file system of the bodies, which all workers share. */
export interface DiskSpace {
  /** A worker's share bounds its bodies that can stream. Other bodies may exceed it while space is free. */
  readonly shareBytes: number
  readonly isMemory: boolean
  /**
   * A separate file for bodies that can stream. A slow download in the uploads' file would keep that file
   * from shrinking.
   */
  readonly streamableFile: BodyDiskOptions['file']
  /** True if `bytes` may be written, after which their destination has `heldBytes`. */
  admits(canStream: boolean, heldBytes: number, bytes: number): Promise<boolean>
}

export interface BodyBudgetOptions {
  /** The setting `proxy.body_budget`. */
  readonly bytesMax: number
  /** Returns the setting's default for the current memory limit. Undefined if the setting has a value. */
  readonly currentDefault?: (() => number) | undefined
  /** Bounds a body that is read ahead beyond `proxy.held_body_max`, and all bodies in `file`. Default 0. */
  readonly uploadBytesMax?: number
  /** The node's budget, of which the bodies are a part. Default: unlimited. */
  readonly memory?: Memory
  /** Without a file, all bodies stay in memory. */
  readonly file?: BodyDiskOptions['file']
  readonly space?: DiskSpace
  readonly clock: Clock
  readonly counters: BodyCounters
  /** Called when the worker has released all bodies after a burst. */
  readonly onBurstEnd?: () => void
}

/** The bodies of one request. */
export interface Balance {
  /** Identifies the route or API, and its canary if the request goes there. */
  readonly destination: string
  /** Changed by the budget only. */
  bytes: number
}

/**
 * The request can do without an `optional` body, and a `movable` body can go to disk. A `generated` body is
 * needed too, but is a response that the gateway has already built.
 */
export type Urgency = 'needed' | 'generated' | 'optional' | 'movable'

export class BodyBudget {
  readonly clock: Clock
  readonly counters: BodyCounters
  readonly memory: Memory
  readonly queue: BodyQueue
  readonly disk: BodyDisk | undefined
  readonly streamableDisk: BodyDisk | undefined
  readonly space: DiskSpace | undefined
  /** The memory of all bodies that can stream. */
  readonly streamable: Balance = { destination: '', bytes: 0 }
  readonly uploadBytesMax: number
  readonly #capacity: Capacity
  /** Replaces `#capacity` while the node's memory is full. */
  readonly #reducedCapacity: Capacity
  readonly #currentDefault: () => number
  readonly #bytesByDestination = new Map<string, number>()
  /**
   * Sum over the destinations. Copies can take a destination beyond the limit, and that excess is not charged
   * to the other destinations.
   */
  #sharedBytes = 0
  #heldBytes = 0
  #isInBurst = false
  readonly #onBurstEnd: BodyBudgetOptions['onBurstEnd']
  #overdrawn: Balance | undefined

  constructor(options: BodyBudgetOptions) {
    const {
      bytesMax,
      uploadBytesMax = 0,
      memory = unlimitedMemory,
      file,
      space,
      clock,
      counters,
      onBurstEnd,
    } = options
    this.memory = memory
    this.#onBurstEnd = onBurstEnd
    this.clock = clock
    this.counters = counters
    this.queue = new BodyQueue(clock, bytesMax)
    memory.onPressure(() => {
      if (memory.isFilledBy(counters.get('open'))) this.queue.rejectOverdue()
      this.queue.wake()
    })
    this.#capacity = capacityOf(bytesMax)
    this.#reducedCapacity = capacityOf(bytesMax / 4)
    this.#currentDefault = options.currentDefault ?? (() => bytesMax)
    this.uploadBytesMax = uploadBytesMax
    this.space = space
    this.disk = file && this.#createDisk(file, uploadBytesMax, false)
    // A fifth of the disk budget, plus that fifth's reserve, fits in the budget's reserve. So other bodies
    // can still use the entire budget.
    const streamableBytesMax = Math.min(uploadBytesMax / 5, space?.shareBytes ?? uploadBytesMax)
    this.streamableDisk = file && this.#createDisk(space?.streamableFile ?? file, streamableBytesMax, true)
  }

  #createDisk(file: BodyDiskOptions['file'], bytesMax: number, canStream: boolean): BodyDisk | undefined {
    if (this.uploadBytesMax === 0) return undefined
    return new BodyDisk({
      file,
      bytesMax,
      workerBytesMax: this.uploadBytesMax + capacityOf(this.uploadBytesMax).reserve,
      pendingBytesMax: () => this.#pendingBytesMax,
      counters: this.counters,
      hasSpace: (heldBytes, bytes) => this.space?.admits(canStream, heldBytes, bytes) ?? true,
      // Any large download fills its buffer, which does not indicate a problem with the node.
      onLack: (lack, isSystemError) => (canStream && !isSystemError ? undefined : this.recordLack(lack)),
    })
  }

  /**
   * The budget from which bodies that need not stay in memory get their shares. With the default from
   * startup, they would fill a memory limit that was lowered later.
   */
  get #optionalLimit(): number {
    return Math.min(this.#capacity.limit, this.#currentDefault())
  }

  get #pendingBytesMax(): number {
    return this.memory.pressure >= Pressure.moderate
      ? this.#optionalLimit / 4
      : this.#optionalLimit + diskBacklogBytes
  }

  recordLack(lack: DiskLack): void {
    this.counters.add(lack, this.clock.now() - this.counters.get(lack))
  }

  /** Adds `bytes` to `balance` if the budget allows it. */
  tryAdd(balance: Balance, bytes: number, urgency: Urgency): boolean {
    this.memory.check()
    const isNeeded = urgency === 'needed' || urgency === 'generated'
    if (this.memory.pressure >= Pressure.moderate && !isNeeded && bytes > 0 && this.#isBeyondShare(bytes))
      return false
    if (balance === this.streamable) {
      const isGranted = this.#heldBytes + balance.bytes + bytes <= this.#optionalLimit / 4
      if (isGranted) this.add(balance, bytes)
      return isGranted
    }
    // Uploads can stall for minutes, so they leave memory to the bodies that cannot go to disk.
    if (urgency === 'movable' && this.#heldBytes + bytes > this.#optionalLimit / 2) return false
    if (bytes > 0 && !this.#canProcess(balance.bytes + bytes, urgency)) return false
    const hasCapacity = bytes <= 0 || balance === this.#overdrawn || this.#fits(balance.destination, bytes)
    const mayOverdraw = isNeeded || balance.bytes === this.#heldBytes
    if (!hasCapacity && !(mayOverdraw && this.#overdraw(balance))) return false
    this.add(balance, bytes)
    return true
  }

  /** True if the other requests hold at most half of the budget. */
  isHalfFree(balance: Balance): boolean {
    return this.#heldBytes - balance.bytes <= this.#capacity.limit / 2
  }

  /** @param bytes  negative to return them */
  add(balance: Balance, bytes: number): void {
    if (bytes === 0) return
    balance.bytes += bytes
    this.counters.add('heldBodyBytes', bytes)
    if (balance === this.streamable) return
    this.#heldBytes += bytes
    if (balance !== this.#overdrawn) this.#addToDestination(balance.destination, bytes)
    else if (balance.bytes === 0) this.#overdrawn = undefined
    if (bytes < 0) this.queue.wake()
    this.#trackBurst()
  }

  #fits(destination: string, bytes: number): boolean {
    const capacity = this.memory.pressure >= Pressure.high ? this.#reducedCapacity : this.#capacity
    return admits(capacity, this.#sharedBytes, this.#bytesByDestination.get(destination) ?? 0, bytes)
  }

  #canProcess(bytes: number, urgency: Urgency): boolean {
    if (bytes <= largeBodyBytes) return true
    // A plugin can still copy a generated response, but the costly steps are over.
    const spikeBytes = urgency === 'generated' ? bytes : bytes * processingFactor
    return this.memory.admitsSpike(this.counters.get('open'), spikeBytes)
  }

  /**
   * Under memory pressure, a few optional bodies still stay in memory, so that light traffic avoids the disk.
   */
  #isBeyondShare(bytes: number): boolean {
    return this.#heldBytes + this.streamable.bytes + bytes > this.#optionalLimit / 16
  }

  /** Returns false if another request overdraws, and the budget cannot absorb that request's bodies again. */
  #overdraw(balance: Balance): boolean {
    const previous = this.#overdrawn
    if (previous && !this.#fits(previous.destination, previous.bytes)) return false
    if (previous) this.#addToDestination(previous.destination, previous.bytes)
    this.#overdrawn = balance
    this.#addToDestination(balance.destination, -balance.bytes)
    this.queue.wake()
    return true
  }

  #addToDestination(destination: string, bytes: number): void {
    const before = this.#bytesByDestination.get(destination) ?? 0
    const after = before + bytes
    if (after === 0) this.#bytesByDestination.delete(destination)
    else this.#bytesByDestination.set(destination, after)
    this.#sharedBytes += Math.min(after, this.#capacity.limit) - Math.min(before, this.#capacity.limit)
  }

  #trackBurst(): void {
    this.#isInBurst ||= this.#heldBytes >= burstBytes
    if (!this.#isInBurst || this.#heldBytes > 0) return
    this.#isInBurst = false
    this.#onBurstEnd?.()
  }
}
