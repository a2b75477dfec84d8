// Tracks the memory that the bodies of one request use in its worker's budget. A hold is the reservation for
// one body. The request closes its account when it ends, so the holder of a body does not have to handle
// every way in which a request can end.

import assert from 'node:assert/strict'
import { chunkBytesMax } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'
import { BodyBudgetSpent, type BodyHold, smallBodyBytes, uncountedHold } from '../../plugins/api/body-hold.ts'
import type { Balance, BodyBudget, DiskSpace, Urgency } from './body-budget.ts'
import { type BodyDisk, BodyFile } from './body-disk.ts'
import type { Waiter } from './body-queue.ts'

/**
 * The total time that a request may wait for memory, even while the queue moves. Many clients time out after
 * this long.
 */
export const memoryWaitMs = 30_000

/** An incomplete upload of this size is not counted, since its connection takes more memory. */
export const tinyBodyBytes = 4096

/** The hold of a body that can stall and can go to disk. */
export interface UploadHold extends BodyHold {
  /** See `BodyBudgetOptions`. */
  readonly uploadBytesMax: number
  readonly space?: DiskSpace | undefined
  readonly hasDisk: boolean
  /** See `Memory.chunkBytes`. */
  readonly chunkBytes: number
  /**
   * Chooses the part of the budget in which the body counts; see `Intake.canStream`. A change empties the
   * hold.
   */
  setStreamable(canStream: boolean): void
  /** While a body arrives, it counts from `tinyBodyBytes` on. */
  setArriving(isArriving: boolean): void
  /** Like `keep`, but uses only spare memory, for a body that otherwise goes to disk. */
  keepSpare(bytes: number): boolean
  /** Needs `hasDisk`. The caller has to close the file. */
  openFile(): BodyFile
}

export const uncountedUpload: UploadHold = {
  ...uncountedHold,
  uploadBytesMax: 0,
  hasDisk: false,
  chunkBytes: chunkBytesMax,
  setStreamable() {},
  setArriving() {},
  keepSpare: () => true,
  openFile: () => assert.fail('an uncounted body stays in memory'),
}

export const uncountedHolder = { holdBody: () => uncountedUpload }

export class BodyAccount implements Balance {
  readonly budget: BodyBudget
  destination: string
  bytes = 0
  waitLeftMs = memoryWaitMs
  isClosed = false
  readonly #holds: Hold[] = []

  constructor(budget: BodyBudget, destination: string) {
    this.budget = budget
    this.destination = destination
  }

  /** Returns an empty hold. The request changes its destination only while it holds nothing. */
  hold(destination = this.destination): UploadHold {
    if (this.bytes === 0) this.destination = destination
    const hold = new Hold(this)
    this.#holds.push(hold)
    return hold
  }

  /** Releases all holds. From now on, they accept only small bodies. */
  close(): void {
    this.isClosed = true
    for (const hold of this.#holds) hold.release()
  }
}

interface Wait extends Waiter {
  bytes: number
  /**
   * True if the request no longer needs the memory, so that the end of the wait is not counted as a
   * rejection.
   */
  isWithdrawn: boolean
  readonly promise: Promise<void>
}

class Hold implements UploadHold {
  readonly #account: BodyAccount
  #balance: Balance
  /** The bytes that count against the budget: 0 for a small body. */
  #bytes = 0
  #uncountedBytesMax = smallBodyBytes
  #wait: Wait | undefined

  constructor(account: BodyAccount) {
    this.#account = account
    this.#balance = account
  }

  get uploadBytesMax(): number {
    return this.#account.budget.uploadBytesMax
  }

  get space(): DiskSpace | undefined {
    return this.#account.budget.space
  }

  get hasDisk(): boolean {
    const { disk, streamable, memory } = this.#account.budget
    // Pages that wait for the disk are charged to the node's memory limit too.
    return disk !== undefined && !(memory.pressure >= Pressure.moderate && this.#balance === streamable)
  }

  get chunkBytes(): number {
    return this.#account.budget.memory.chunkBytes
  }

  setStreamable(canStream: boolean): void {
    const balance = canStream ? this.#account.budget.streamable : this.#account
    if (balance !== this.#balance) this.release()
    this.#balance = balance
  }

  setArriving(isArriving: boolean): void {
    this.#uncountedBytesMax = isArriving ? tinyBodyBytes : smallBodyBytes
  }

  keepSpare(bytes: number): boolean {
    return this.#resize(bytes, 'movable')
  }

  openFile(): BodyFile {
    const { budget, destination } = this.#account
    const disk = this.#balance === budget.streamable ? budget.streamableDisk : budget.disk
    return new BodyFile(disk as BodyDisk, destination)
  }

  keep(bytes: number): boolean {
    if (this.#resize(bytes, 'optional')) return true
    this.#record('bodiesNotHeld')
    return false
  }

  need(bytes: number): Promise<void> | undefined {
    if (this.#wait?.isSmall && bytes > smallBodyBytes) this.#withdraw()
    if (this.#wait) this.#wait.bytes = bytes
    else if (this.#resize(bytes, 'needed')) return undefined
    else if (this.#mayWait(bytes)) this.#wait = this.#beginWait(bytes)
    else this.#record('bodiesRefused')
    return this.#wait?.promise ?? Promise.reject(new BodyBudgetSpent())
  }

  needNow(bytes: number): boolean {
    if (this.#resize(bytes, 'generated')) return true
    this.#record('bodiesRefused')
    return false
  }

  count(bytes: number): void {
    const account = this.#account
    const counted = account.isClosed ? 0 : this.#counted(bytes)
    account.budget.add(this.#balance, counted - this.#bytes)
    this.#bytes = counted
  }

  release(): void {
    this.#withdraw()
    this.count(0)
  }

  #withdraw(): void {
    if (!this.#wait) return
    this.#wait.isWithdrawn = true
    this.#account.budget.queue.remove(this.#wait, false)
  }

  #mayWait(bytes: number): boolean {
    const { isClosed, budget, destination } = this.#account
    return !isClosed && (bytes <= smallBodyBytes || !budget.queue.isFull(destination))
  }

  #resize(bytes: number, urgency: Urgency): boolean {
    const account = this.#account
    const counted = this.#counted(bytes)
    if (counted === this.#bytes) return true
    if (account.isClosed || !account.budget.tryAdd(this.#balance, counted - this.#bytes, urgency))
      return false
    this.#bytes = counted
    // A stream of many messages gets the full wait time for each of them.
    if (counted === 0) account.waitLeftMs = memoryWaitMs
    return true
  }

  #beginWait(bytes: number): Wait {
    const account = this.#account
    const { budget } = account
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const startedAt = budget.clock.monotonic()
    const wait: Wait = {
      destination: account.destination,
      bytes,
      isSmall: bytes <= smallBodyBytes,
      waitedMs: memoryWaitMs - account.waitLeftMs,
      isWithdrawn: false,
      promise,
      retry: () => this.#resize(wait.bytes, 'needed'),
      onEnd: (isGranted) => {
        this.#wait = undefined
        budget.counters.add('bodiesWaiting', -1)
        account.waitLeftMs = Math.max(0, account.waitLeftMs - (budget.clock.monotonic() - startedAt))
        if (isGranted) return resolve()
        if (!wait.isWithdrawn) this.#record('bodiesRefused')
        reject(new BodyBudgetSpent())
      },
    }
    budget.queue.add(wait, account.waitLeftMs)
    budget.counters.add('bodiesWaiting', 1)
    return wait
  }

  #record(outcome: 'bodiesNotHeld' | 'bodiesRefused'): void {
    if (!this.#account.isClosed) this.#account.budget.counters.add(outcome, 1)
  }

  #counted(bytes: number): number {
    return bytes > this.#uncountedBytesMax ? bytes : 0
  }
}
