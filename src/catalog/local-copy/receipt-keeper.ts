// Writes the receipt, and reports when it is safe to acknowledge a change or to leave the cluster. The
// receipt is the on-disk record of the highest log position that this node may have acknowledged. Its lease
// is the period in which writers still wait for this node, and in which it may therefore start from its local
// copy (see receipt.ts).
//
// Invariant: each receipt that a later run could read is invalid, or covers everything that this node has
// acknowledged. That includes the receipt that is being written, and receipts whose write has failed.
import { ageMs, type Clock, type ClockReading, type Timer, withTimeout } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position } from '../../base/stamp.ts'
import type { Receipt, ReceiptStorage } from './receipt.ts'

export type ReceiptContents = Omit<Receipt, 'copyId' | 'writtenAt' | 'leaseEndsAt'>

export interface ReceiptKeeperDeps {
  readonly storage: ReceiptStorage
  /** Returns undefined while the copy is incomplete. */
  readonly copyId: () => string | undefined
  /** Returns the present state of the node; undefined before its registration. */
  readonly contents: () => ReceiptContents | undefined
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * Describes the most that a later run could be allowed. During a write, or after a failed one, the disk may
 * hold any of several receipts, so this combines them.
 */
interface Permit {
  /** Undefined if it may be any copy. */
  readonly copyId: string | undefined
  readonly position: Position
  readonly hasLease: boolean
}

const unknownPermit: Permit = { copyId: undefined, position: -1, hasLease: true }

/** A start or a stop waits this long for the disk. A flush takes milliseconds. */
const diskLimitMs = 2000
/**
 * A start waits this long for the last run's receipt. Without it, only a copy that is set aside protects the
 * rows.
 */
const readLimitMs = 10_000
/** The keeper waits this long before it retries, if it could neither write the receipt nor invalidate it. */
const retryMs = 1000

export class ReceiptKeeper {
  readonly #deps: ReceiptKeeperDeps
  /** Undefined if the receipt is certainly invalid. */
  #permit: Permit | undefined = unknownPermit
  #state: 'new' | 'keeping' | 'stopped' = 'new'
  #previous: Promise<Receipt | undefined> | undefined
  /** Set while the receipt of the last run is written back. */
  #reverted: Receipt | undefined
  /**
   * Describes the copy that the node has started with, or is replacing. Receipts use it while there is no new
   * copy, until the node acknowledges a change.
   */
  #interimCopy: Pick<Receipt, 'copyId' | 'stamp' | 'isEmpty' | 'circumstances'> | undefined
  #lease: ClockReading | undefined
  /**
   * The lease inherited from an earlier registration. It is valid even before the node has applied its
   * current registration.
   */
  #inheritedLease: ClockReading | undefined
  #isLeaseOver = false
  /** True if the newest receipt lacks this run's lease because its position is before the registration. */
  #isBeforeRegistration = false
  #needsWrite = false
  #isWriting = false
  /** Describes the receipt that is being written. */
  #flushing: Permit | undefined
  /** The copy in the last receipt that was written or inherited. */
  #recordedCopyId: string | undefined
  #retry: Timer | undefined
  #failure: unknown
  readonly #waiters = new Set<() => void>()

  constructor(deps: ReceiptKeeperDeps) {
    this.#deps = deps
  }

  /** True until this run changes the previous run's receipt. */
  get isUntouched(): boolean {
    return this.#state === 'new'
  }

  /** The error of the last write; undefined if it succeeded. */
  get failure(): unknown {
    return this.#failure
  }

  /** True while the first receipt of a complete copy is written. A run that ends now loses that copy. */
  get isCopyUnrecorded(): boolean {
    return this.#isWriting && this.#recordedCopyId !== this.#deps.copyId()
  }

  /** True if the receipt lets this node start from its copy now. */
  get hasLease(): boolean {
    return this.leaseMs > 0
  }

  /** The time that is left of the lease; 0 without one. */
  get leaseMs(): number {
    return Math.max(0, (this.#compose()?.leaseEndsAt ?? 0) - this.#deps.clock.now())
  }

  /** Returns the receipt that the last run left, also after `begin`; undefined if it cannot be read. */
  previous(): Promise<Receipt | undefined> {
    this.#previous ??= this.#readPrevious()
    return this.#previous
  }

  /**
   * Invalidates the previous run's receipt before the node registers. If the disk is slow, startup continues,
   * and only acknowledgements wait.
   */
  async begin(): Promise<void> {
    await this.previous()
    this.#reverted = undefined
    if (this.#state === 'new') this.#state = 'keeping'
    await this.#until(() => this.#permit === undefined, diskLimitMs)
  }

  /** Undoes `begin`. The node must not have registered or acknowledged anything since. */
  async revert(): Promise<void> {
    this.#reverted = await this.previous()
    if (!this.#reverted) return
    this.update()
    if (this.#isWriting && !(await this.#wait(() => !this.#isWriting, diskLimitMs))) return
    this.#reverted = undefined
    this.#permit = unknownPermit
    if (this.#state === 'keeping') this.#state = 'new'
  }

  /**
   * Continues the lease of the last run, without extending it. The old receipt permits no acknowledgement:
   * that run may have been killed before the flush, and the disk may hold an older one.
   */
  adopt(receipt: Receipt): void {
    if (this.#state === 'new') this.#state = 'keeping'
    this.inherit(receipt)
    if (isBeforeRegistration(receipt)) this.#inheritedLease = this.#lease
  }

  /** Records the last run's lease, and leaves its receipt alone until `carryOver`. */
  inherit({ copyId, leaseEndsAt }: Receipt): void {
    const { clock } = this.#deps
    this.#recordedCopyId = copyId
    if (leaseEndsAt === null) return
    this.#lease = { wall: leaseEndsAt, monotonic: clock.monotonic() + leaseEndsAt - clock.now() }
  }

  /**
   * Replaces the last run's receipt by one with the new registration.
   * @param until  bounds the inherited lease; undefined ends the lease
   */
  carryOver(until: ClockReading | undefined): void {
    if (this.#state === 'new') this.#state = 'keeping'
    if (!until || (this.#lease && until.monotonic < this.#lease.monotonic)) this.#lease = until
    this.#inheritedLease = this.#lease
    this.keepUntilNextCopy()
    this.update()
  }

  /** Keeps the receipt from becoming invalid while the present copy is replaced. */
  keepUntilNextCopy(): void {
    this.#interimCopy = this.#compose()
  }

  /**
   * Returns true once this node may acknowledge `position`, which it has applied; false if the disk takes
   * longer than `limitMs`. Callers that come during a flush share it if it covers them, or else the next one.
   */
  cover(position: Position, limitMs: number): true | Promise<boolean> {
    const { copyId } = this.#deps
    this.#interimCopy = undefined
    const covers = (permit: Permit | undefined) => {
      if (permit === undefined) return true
      return permit.copyId !== undefined && permit.copyId === copyId() && permit.position >= position
    }
    const isDurable = () => covers(this.#permit)
    // If the running flush fails, the keeper invalidates the receipt or retries, which ends the wait too.
    const isUnderWay = this.#flushing && covers(this.#flushing) && !isDurable()
    return isUnderWay ? this.#wait(isDurable, limitMs) : this.#until(isDurable, limitMs)
  }

  /** @param until  undefined if the node's registration has ended or is uncertain */
  setLease(until: ClockReading | undefined): void {
    if (!until) this.#inheritedLease = undefined
    if (this.#isLeaseOver || until === this.#lease) return
    this.#lease = until
    this.update()
  }

  /**
   * Removes the lease for the rest of this run. Returns true once that is durable, false if the disk takes
   * too long.
   */
  endLease(): true | Promise<boolean> {
    this.setLease(undefined)
    this.#isLeaseOver = true
    return this.#until(() => !this.#permit?.hasLease, diskLimitMs)
  }

  /** Records that the node has applied a transaction, which may be its own registration. */
  onApplied(): void {
    if (this.#isBeforeRegistration) this.update()
  }

  /** Writes the present state in the background. */
  update(): void {
    this.#needsWrite = true
    if (!this.#isWriting && !this.#retry && this.#state === 'keeping') void this.#writeAll()
  }

  /** Lets a running write finish, since it may hold a longer lease or a new copy. */
  async stop(): Promise<void> {
    if (this.#isWriting) await this.#wait(() => !this.#isWriting, diskLimitMs)
    this.#state = 'stopped'
    this.#retry?.cancel()
  }

  async #readPrevious(): Promise<Receipt | undefined> {
    const { storage, clock } = this.#deps
    const late = () => new Error('the disk is not responding')
    return withTimeout(clock, readLimitMs, storage.read(), late).catch(() => undefined)
  }

  #until(isDurable: () => boolean, limitMs: number): true | Promise<boolean> {
    if (isDurable()) return true
    const waiting = this.#wait(isDurable, limitMs)
    this.update()
    return waiting
  }

  #wait(isMet: () => boolean, limitMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (result: boolean) => {
        timer.cancel()
        this.#waiters.delete(check)
        resolve(result)
      }
      const check = () => isMet() && finish(true)
      const timer = this.#deps.clock.after(limitMs, () => finish(false))
      this.#waiters.add(check)
    })
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true
    while (this.#needsWrite && !this.#retry && this.#state === 'keeping') {
      this.#needsWrite = false
      const receipt = this.#reverted ?? this.#compose()
      this.#isBeforeRegistration = receipt !== undefined && isBeforeRegistration(receipt)
      const isWritten = (await this.#write(receipt)) || (receipt && (await this.#write(undefined)))
      if (!isWritten) this.#retryLater()
      for (const check of this.#waiters) check()
    }
    this.#isWriting = false
    for (const check of this.#waiters) check()
  }

  async #write(receipt: Receipt | undefined): Promise<boolean> {
    const { storage, logger } = this.#deps
    if (!receipt && !this.#permit) return true
    const permit = receipt && permitOf(receipt)
    this.#permit = widest(this.#permit, permit)
    this.#flushing = permit
    try {
      await storage.write(receipt)
    } catch (error) {
      if (!this.#failure) logger.error('the receipt of the local copy cannot be written', { error })
      this.#failure = error
      return false
    } finally {
      this.#flushing = undefined
    }
    this.#permit = permit
    this.#recordedCopyId = receipt?.copyId
    if (receipt) this.#failure = undefined
    return true
  }

  #retryLater(): void {
    this.#retry = this.#deps.clock.after(retryMs, () => {
      this.#retry = undefined
      this.update()
    })
  }

  #compose(): Receipt | undefined {
    const copyId = this.#deps.copyId()
    // A new copy has replaced the one that the node has started with.
    if (copyId !== undefined && copyId !== this.#interimCopy?.copyId) this.#interimCopy = undefined
    const contents = (copyId !== undefined || this.#interimCopy) && this.#deps.contents()
    if (!contents) return undefined
    if (copyId === undefined) {
      const { registration } = contents
      return (
        this.#interimCopy && { ...this.#interimCopy, registration, ...this.#timesOf(this.#inheritedLease) }
      )
    }
    const lease = isBeforeRegistration(contents) ? this.#inheritedLease : this.#lease
    return { ...contents, copyId, ...this.#timesOf(lease) }
  }

  #timesOf(lease: ClockReading | undefined): Pick<Receipt, 'writtenAt' | 'leaseEndsAt'> {
    const { clock } = this.#deps
    const writtenAt = clock.now()
    // Both clocks count, so that the lease does not grow when the system's clock is set back.
    return { writtenAt, leaseEndsAt: lease ? writtenAt - ageMs(clock, lease) : null }
  }
}

/**
 * Returns true if the node has not applied its own registration yet. Its receipt then gets no new lease,
 * since it may lack earlier writes, which completed without waiting for this node.
 */
function isBeforeRegistration({ stamp, registration }: Pick<Receipt, 'stamp' | 'registration'>): boolean {
  return stamp.position < registration.life
}

function permitOf({ copyId, stamp, leaseEndsAt }: Receipt): Permit {
  return { copyId, position: stamp.position, hasLease: leaseEndsAt !== null }
}

/** Returns a permit that includes both. */
function widest(one: Permit | undefined, other: Permit | undefined): Permit | undefined {
  if (!one || !other) return one ?? other
  return {
    copyId: one.copyId === other.copyId ? one.copyId : undefined,
    position: Math.min(one.position, other.position),
    hasLease: one.hasLease || other.hasLease,
  }
}
