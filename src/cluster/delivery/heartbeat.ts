// Writes this node's heartbeats, and reads the head of the log, which shows changes that no push or
// notification reported. `life` is the generation of a registration: the log position at which the node
// registered.
//
// After a pause (SIGSTOP and SIGCONT), the node reads the changes that it missed. Its next heartbeat finds
// its row in one of these states:
//
//   held                It continues. If other nodes declared it failed, it refutes that, and all
//                       nodes revalidate their caches.
//   gone                The row expired, and is inserted again.
//   taken, forced-out   The node registers again, with a new name if another process took the old one.
//
// A node that cannot register serves nothing; see membership/exclusion.ts.
import { addMs, type Clock, type ClockReading, readClocks } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position, Stamp } from '../../base/stamp.ts'
import type { RegistrationTracker } from '../membership/registration-tracker.ts'
import {
  type ActiveRegistration,
  type HeartbeatResult,
  type OwnRegistry,
  type RegistrationState,
  type RenewalReason,
  sponsoredGeneration,
} from '../membership/registry.ts'

export interface HeartbeatDeps {
  readonly registry: OwnRegistry
  /** Reads the head between two heartbeats. */
  readonly log: { head(): Promise<Stamp> }
  /** Applied log position. */
  readonly applied: () => Position
  /** See `RegistrationTracker`. */
  readonly outcome: RegistrationTracker['outcome']
  readonly clock: Clock
  readonly logger: Logger
  /** Registers again after the generation has ended. */
  readonly renew: (registration: ActiveRegistration, why: RenewalReason) => Promise<ActiveRegistration>
  /**
   * Called if writes do not count this node because it has no valid row, and registering has failed. Must not
   * reject.
   */
  readonly onUncounted: (error: unknown) => Promise<void>
  /** See `Freshness`. Undefined if the registration has ended or is uncertain. */
  readonly setLease: (until: ClockReading | undefined) => void
  /** The heartbeat was written between `sentAt` and this call. */
  readonly onResult: (result: HeartbeatResult, sentAt: ClockReading) => void
}

/**
 * Bounds the age of `last_seen` and `applied` after a crash. Each heartbeat is one small update with
 * asynchronous commit.
 */
const writeIntervalMs = 10_000

/**
 * While a node catches up in order to restore its row, writes do not wait for it. After this time it creates
 * a new registration instead.
 */
const catchUpLimitMs = 2000

export class Heartbeat {
  readonly #deps: HeartbeatDeps
  #registration: ActiveRegistration
  /** Head of the log when the row last existed. */
  #heldAt: Position
  #nextWriteMs = Number.NEGATIVE_INFINITY
  /** Set while a new registration is due. */
  #dueRenewal: RenewalReason | undefined
  /** Set while the row is missing and the node catches up. */
  #catchingUpSinceMs: number | undefined
  #stopped = false
  #failure: unknown
  #writing: Promise<unknown> = Promise.resolve()

  constructor(deps: HeartbeatDeps, registration: ActiveRegistration) {
    this.#deps = deps
    this.#registration = registration
    this.#heldAt = registration.life
    if (registration.life === sponsoredGeneration) this.#dueRenewal = 'resumed'
  }

  get registration(): ActiveRegistration {
    return this.#registration
  }

  /**
   * Returns the generation to put into acknowledgements. It is 0, which no writer counts, while a new
   * registration is due.
   */
  get life(): Position {
    return this.#dueRenewal ? 0 : this.#registration.life
  }

  /** Why the last heartbeat was not written, although the datastore could be read; undefined if it was. */
  get failure(): unknown {
    return this.#failure
  }

  /**
   * Reads the head of the log from the primary, and writes the heartbeat if it is due.
   * @throws {DatastoreAway}
   */
  async head(): Promise<Stamp> {
    const { clock, log, logger } = this.#deps
    if (this.#stopped || clock.monotonic() < this.#nextWriteMs) return this.#read()
    // Set before the write, so that `writeSoon` takes effect during it.
    this.#nextWriteMs = clock.monotonic() + writeIntervalMs
    const beating = this.#write()
    this.#writing = beating.catch(() => undefined)
    try {
      const head = await beating
      this.#failure = undefined
      return head
    } catch (error) {
      this.writeSoon()
      if (codeOf(error) === 'datastore-away') throw error
      // A read-only datastore can still be read.
      const head = await log.head()
      this.#failure = error
      logger.warn('heartbeat not written', { error })
      return head
    }
  }

  /**
   * Reads the head without a heartbeat. A failure makes the heartbeat due: after a failover, the new server
   * needs this node's row at once.
   */
  async #read(): Promise<Stamp> {
    try {
      return await this.#deps.log.head()
    } catch (error) {
      this.writeSoon()
      throw error
    }
  }

  /** Writes a heartbeat with the next read of the head. */
  writeSoon(): void {
    this.#nextWriteMs = Number.NEGATIVE_INFINITY
  }

  /** Registers again with the next read of the head, regardless of the row's state. */
  forceRenewal(why: RenewalReason = 'forced-out'): void {
    this.#dueRenewal = why
    this.#deps.setLease(undefined)
    this.writeSoon()
  }

  /** Resolves after the running heartbeat, so that `registration` does not change any more. */
  async stop(): Promise<void> {
    this.#stopped = true
    await this.#writing
  }

  /** Writes the heartbeat, and restores or renews the registration if necessary. */
  async #write(): Promise<Stamp> {
    const { registry, applied, clock, setLease, onResult, onUncounted } = this.#deps
    const { identity, life } = this.#registration
    const sentAt = readClocks(clock)
    const result = await registry.heartbeat(identity.name, life, Math.max(applied(), 0))
    const { head, state } = result
    onResult(result, sentAt)
    // Another node has written the row back, and its generation is a position that the log has lost.
    if (state === 'held' && life > head.position) this.#dueRenewal ??= 'other-history'
    if (state === 'held') this.#heldAt = head.position
    if (state === 'held' && !this.#dueRenewal) this.#extendLease(sentAt)
    else setLease(undefined)
    if (this.#stopped) return head
    try {
      await this.#registerIfDue(state, head)
    } catch (error) {
      if (state !== 'held') await onUncounted(error)
      throw error
    }
    return head
  }

  async #registerIfDue(state: RegistrationState, head: Stamp): Promise<void> {
    if (this.#dueRenewal) await this.#renew(state === 'taken' ? 'taken' : this.#dueRenewal)
    else if (state === 'gone') await this.#restore(head)
    else if (state !== 'held') await this.#renew(state)
  }

  /**
   * Inserts the row again after it expired or was deleted. This node has missed no events, so no cache needs
   * revalidation.
   */
  async #restore(head: Stamp): Promise<void> {
    const { registry, logger, clock, applied, outcome } = this.#deps
    const { identity, life } = this.#registration
    // The log has lost its tail with the registration. Later, `life` could be the position of another node's
    // registration.
    if (life > head.position) return this.#renew('other-history')
    // An event before the deletion of the row may have ended this generation, so the node catches up before
    // it decides.
    const isBehind = applied() < head.position
    this.#catchingUpSinceMs ??= clock.monotonic()
    if (isBehind && clock.monotonic() - this.#catchingUpSinceMs < catchUpLimitMs) return this.writeSoon()
    const end = outcome(this.#registration, this.#heldAt)
    if (isBehind || end !== 'stands') return this.#renew(end === 'taken' ? 'taken' : 'forced-out')
    const sentAt = readClocks(clock)
    if (!(await registry.restore(identity, life))) return this.#renew('taken')
    this.#extendLease(sentAt)
    logger.warn('the row of this node was gone and is put back', { life })
  }

  async #renew(why: RenewalReason): Promise<void> {
    const { renew, clock } = this.#deps
    const before = this.#registration
    const sentAt = readClocks(clock)
    this.#dueRenewal = undefined
    try {
      this.#registration = await renew(before, why)
    } catch (error) {
      // The next heartbeat shows whether the name is still taken.
      this.#dueRenewal = why === 'taken' ? 'forced-out' : why
      throw error
    }
    this.#extendLease(sentAt)
    this.#heldAt = this.#registration.life
  }

  /**
   * The row was written after `sentAt`, so it cannot expire before `sentAt` plus its time to live. If a
   * renewal has become due during that write, the row may belong to a lost history, and gives no lease.
   */
  #extendLease(sentAt: ClockReading): void {
    this.#catchingUpSinceMs = undefined
    if (this.#dueRenewal) return
    this.#deps.setLease(addMs(sentAt, this.#registration.identity.ttlSeconds * 1000))
  }
}
