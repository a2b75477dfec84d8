// Follows the event log: applies every transaction once and in order, or performs a full reload if that is
// impossible. A stamp is a log position with its digest, the head is the newest event, and a pull is a read
// of the log.

import { type BackoffOptions, backoffMs } from '../base/backoff.ts'
import { type Clock, withTimeout } from '../base/clock.ts'
import { codeOf } from '../base/errors.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { Random } from '../base/random.ts'
import type { Position, Stamp } from '../base/stamp.ts'
import { isBusy } from '../datastore/postgres/errors.ts'
import { asOutage } from '../datastore/postgres/outage.ts'
import { extendsChain } from './digest.ts'
import { NotReached, OtherHistory } from './errors.ts'
import { isReset, type LogEvent, transactionsOf } from './event.ts'
import type { DeliveryPath, EventLog, Page, Snapshot, Subscriber } from './event-log.ts'
import { RejectedReads } from './rejected-reads.ts'

export interface FollowerDeps {
  readonly log: EventLog
  readonly subscriber: Subscriber
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** Counters for status and metrics. */
export interface FollowerStats {
  readonly events: number
  readonly transactions: number
  readonly pulls: number
  /** Counts full reloads by reason. The first load has the reason `start`. */
  readonly loads: Readonly<Record<string, number>>
}

/** Precedes every position and equals no digest. */
const beforeFirstLoad: Stamp = Object.freeze({ position: -1, digest: '' })

/** Stands for the end of the log, wherever it is. */
const logEnd: Position = Number.POSITIVE_INFINITY

/**
 * Backoff while the datastore is unreachable. Any sign that it is back, such as a successful heartbeat, ends
 * the wait.
 */
const retry: BackoffOptions = { initialMs: 50, maxMs: 5000 }

/** Backoff between full reloads that a busy datastore has not finished. */
const busyRetry: BackoffOptions = { initialMs: 1000, maxMs: 5000 }

/** Bounds `#expectedDigests`. Few reads are ahead of `applied` at a time, and the newest heads are enough. */
const expectedDigestsMax = 64

/**
 * Bounds `#pastDigests`, against which late pushes are checked. A push is a few seconds late at most, so this
 * is enough for a thousand changes per second.
 */
const pastDigestsMax = 4096

export class Follower {
  readonly #deps: FollowerDeps
  #applied: Stamp = beforeFirstLoad
  #state: 'new' | 'following' | 'stopped' = 'new'
  /** Set while a full reload is due. */
  #loadReason: string | undefined
  #loading = false
  /**
   * Highest position requested since the last read began. The log is read again unless it is applied by then.
   */
  #wanted: Position = beforeFirstLoad.position
  /**
   * The events of the next read are counted under this delivery path. The first request for that read sets
   * it.
   */
  #pullPath: DeliveryPath = 'pull'
  /** True while `#run` loads or reads. */
  #active = false
  /** Ends the current wait. */
  #wake: AbortController | undefined
  /** True if `#wakeUp` was called during the current load or read. `#backOff` then does not wait. */
  #isWoken = false
  readonly #stopping = new AbortController()
  #failure: unknown
  readonly #rejectedReads = new RejectedReads()
  /** Digests of heads beyond `applied`, compared before their position is applied. */
  readonly #expectedDigests = new Map<Position, string>()
  /** Digests at the ends of recent transactions. */
  readonly #pastDigests = new Map<Position, string>()
  readonly #waiters = new Set<{ readonly position: Position; readonly resolve: () => void }>()
  readonly #caughtUp = Promise.withResolvers<void>()
  /**
   * The position that this node must reach to count as caught up; see `resume`. It is 0 after a reload or a
   * read to the log's end, since the log may have lost that position.
   */
  #catchUpPosition: Position = 0
  readonly #counts = { events: 0, transactions: 0, pulls: 0, loads: {} as Record<string, number> }

  constructor(deps: FollowerDeps) {
    this.#deps = deps
  }

  /** Loads all data. Resolves when this node has applied the head, or when it is stopped. */
  start(): Promise<void> {
    if (this.#state === 'stopped') return Promise.resolve()
    this.#state = 'following'
    this.reset('start')
    return this.#caughtUp.promise
  }

  /**
   * Use it instead of `start` if the subscriber has loaded all data up to `stamp` in another way.
   * @param catchUpPosition  a position that the log is known to have reached, so that a push of an earlier
   *   one does not count as its head
   */
  resume(stamp: Stamp, catchUpPosition: Position = 0): Promise<void> {
    if (this.#state === 'stopped') return Promise.resolve()
    this.#state = 'following'
    this.#catchUpPosition = catchUpPosition
    this.#advance(stamp)
    this.requestPull()
    return this.#caughtUp.promise
  }

  /** Served data is at least this new. Position -1 before the first load. */
  applied(): Stamp {
    return this.#applied
  }

  /** The error of the last load or read; undefined if it succeeded. */
  get failure(): unknown {
    return this.#failure
  }

  /** Returns the digest at the end of a recent transaction, or undefined. */
  digestAt(position: Position): string | undefined {
    return this.#pastDigests.get(position)
  }

  /**
   * Returns true if this node has applied the transaction that ends at `stamp`. After a full reload, the log
   * must be checked, since a restore may have removed the transaction and kept later positions. Returns false
   * if that check is inconclusive.
   */
  contains(stamp: Stamp): boolean | Promise<boolean> {
    const { position, digest } = stamp
    const [oldest = Number.POSITIVE_INFINITY] = this.#pastDigests.keys()
    // All transaction ends since `oldest` are known.
    if (position >= oldest) return this.#pastDigests.get(position) === digest
    return this.#isInLog(stamp)
  }

  counts(): FollowerStats {
    return { ...this.#counts, loads: { ...this.#counts.loads } }
  }

  /**
   * Reads the log, unless `position` is applied. Requests during a read are combined into one more read,
   * which is skipped if that read or a push brings their positions.
   * @param path  how this node was notified of the position
   */
  requestPull(position: Position = logEnd, path: DeliveryPath = 'pull'): void {
    this.#wakeUp()
    if (position <= this.#applied.position) return
    if (!this.#mustPull()) this.#pullPath = path
    this.#wanted = Math.max(this.#wanted, position)
    this.#activate()
  }

  /**
   * Reads the log unless a read or load is under way. A slow read must not cause the next one, or it would
   * never catch up.
   */
  pullIfIdle(): void {
    if (!this.#active) this.requestPull(logEnd, 'notify')
  }

  /**
   * Resolves when `position` is applied, after reading the log if necessary. Callers limit how many wait.
   * @throws {NotReached} after `limitMs`
   */
  async waitForPosition(position: Position, limitMs: number, path: DeliveryPath = 'pull'): Promise<void> {
    if (!this.#mustLoad() && position <= this.#applied.position) return
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiter = { position, resolve }
    this.#waiters.add(waiter)
    this.requestPull(position, path)
    try {
      const { clock } = this.#deps
      await withTimeout(
        clock,
        limitMs,
        promise,
        () => new NotReached(position, this.#applied.position, limitMs),
      )
    } finally {
      this.#waiters.delete(waiter)
    }
  }

  /**
   * Compares a head read from the primary (never a replica) with the applied position. Reads the log if it is
   * behind, and performs a full reload if the histories differ.
   *
   * @param sentAt    `applied()` when the read was sent. A reply that is merely late is not below this
   *   position, and is ignored.
   * @param head  the head in the reply
   * @param path      reason for the read
   */
  checkHead(sentAt: Stamp, head: Stamp, path: DeliveryPath = 'pull'): void {
    this.#wakeUp()
    // A reload is running, or the read was sent before the last one and may be of another history.
    if (this.#mustLoad() || this.#pastDigests.get(sentAt.position) !== sentAt.digest) return
    const known = [sentAt, this.#applied].find(({ position }) => position === head.position)
    if (head.position < sentAt.position || (known && known.digest !== head.digest)) {
      this.reset('other-history')
    } else if (head.position > this.#applied.position) {
      this.#expectHead(head)
      this.requestPull(head.position, path)
    }
  }

  /**
   * Applies events that another node has pushed, or a commit has returned. Wrong digests cause a full reload.
   *
   * @param events  complete transactions, in order
   * @returns `known` if all of them were applied before; `gap` if earlier events are missing or a reload is
   *   running. Then the log must be read.
   */
  applyPushed(
    events: readonly LogEvent[],
    path: DeliveryPath = 'push',
  ): 'applied' | 'known' | 'gap' | 'other-history' {
    const last = events.at(-1)
    if (!last || this.#state !== 'following' || this.#mustLoad()) return 'gap'
    if (last.position <= this.#applied.position) return this.#checkApplied(last)
    const newEvents = events.filter(({ position }) => position > this.#applied.position)
    if (newEvents[0]?.position !== this.#applied.position + 1) return 'gap'
    if (!extendsChain(this.#applied, newEvents)) {
      this.reset('other-history')
      return 'other-history'
    }
    this.#apply(newEvents, false, path)
    if (!this.#mustLoad()) return 'applied'
    this.#activate()
    return 'gap'
  }

  /** Requests a full reload. */
  reset(reason: string): void {
    this.#wakeUp()
    this.#loadReason ??= reason
    this.#activate()
  }

  /** Stops applying. The result of a running read is ignored. */
  stop(): void {
    this.#state = 'stopped'
    this.#stopping.abort()
    this.#wakeUp()
    this.#caughtUp.resolve()
  }

  /** Checks both positions in one snapshot, since the log may be restored between two reads. */
  async #isInLog(stamp: Stamp): Promise<boolean> {
    const { log, logger } = this.#deps
    const applied = this.#applied
    try {
      const isInLog = await log.hasBoth(stamp, applied)
      // False if a full reload has happened during the read.
      return isInLog && this.#pastDigests.get(applied.position) === applied.digest
    } catch (error) {
      logger.debug('skipped position not compared with the log', { error })
      return false
    }
  }

  #mustLoad(): boolean {
    return this.#loading || this.#loadReason !== undefined
  }

  #mustPull(): boolean {
    return this.#wanted > this.#applied.position
  }

  #checkApplied({ position, digest }: LogEvent): 'known' | 'gap' | 'other-history' {
    const known = this.#pastDigests.get(position)
    if (known === undefined) return 'gap'
    if (known === digest) return 'known'
    this.reset('other-history')
    return 'other-history'
  }

  #activate(): void {
    if (this.#active || this.#state !== 'following') return
    this.#active = true
    void this.#run()
  }

  /** The only place that loads and reads, one step at a time. Never rejects. */
  async #run(): Promise<void> {
    for (let retries = 0; this.#state === 'following' && (this.#mustLoad() || this.#mustPull()); ) {
      this.#isWoken = false
      try {
        if (this.#loadReason !== undefined) await this.#load(this.#loadReason)
        else if (await this.#pull()) retries = 0
        // The read requires a full reload. The first reload starts at once; consecutive ones back off.
        else if (retries++ > 0) await this.#backOff(retries)
        this.#failure = undefined
      } catch (error) {
        if (this.#deps.subscriber.fetchSnapshot && asOutage(error) && (await this.#loadSnapshot())) continue
        this.#failure = error
        this.#logFailure(error, retries)
        if (this.#isStuck(error)) await this.#reloadIfPossible()
        // Every push and notification ends `#backOff` early, which would make a busy datastore repeat the
        // full reload, its most expensive read.
        if (this.#loadReason !== undefined && isBusy(error)) await this.#backOffWhileBusy(retries++)
        else await this.#backOff(retries++)
      }
    }
    // Must follow the loop's condition synchronously, or a request in between would be lost.
    this.#active = false
  }

  /** Returns true if this node lacks events of the log, and its reads have been rejected for too long. */
  #isStuck(error: unknown): boolean {
    const isBehind = !this.#mustLoad() && (this.#expectedDigests.size > 0 || this.#catchUpPosition > 0)
    if (isBehind && asOutage(error) === undefined)
      return this.#rejectedReads.record(this.#applied.position, this.#deps.clock.monotonic())
    this.#rejectedReads.clear()
    return false
  }

  /**
   * A full reload begins by deleting the caches, so a dry run must show that it can succeed. Never rejects.
   */
  async #reloadIfPossible(): Promise<void> {
    const { log, subscriber, logger } = this.#deps
    const applied = this.#applied
    try {
      const isSameHistory = await log.hasBoth(applied, applied).catch(() => false)
      await subscriber.requireLoadable?.()
      // A push may have brought the events meanwhile.
      if (this.#applied === applied) this.reset(isSameHistory ? 'refused' : 'other-history')
    } catch (error) {
      logger.error('full reload not begun', { error })
    }
  }

  /** Returns true if this node has moved to the position of another node. Never rejects. */
  async #loadSnapshot(): Promise<boolean> {
    const { subscriber, logger } = this.#deps
    const applied = this.#applied
    const snapshot = applied !== beforeFirstLoad && (await subscriber.fetchSnapshot?.(!this.#mustLoad()))
    if (!snapshot) return false
    // Pushes that have come during the transfer may be newer than the snapshot, or of another history.
    if (this.#applied !== applied || this.#state !== 'following') {
      snapshot.discard()
      return false
    }
    try {
      await this.#load(this.#loadReason ?? 'snapshot', snapshot)
      return true
    } catch (error) {
      logger.warn('snapshot not loaded', { error })
      return false
    }
  }

  async #load(reason: string, snapshot?: Snapshot): Promise<void> {
    const before = this.#applied.position
    this.#loadReason = undefined
    this.#loading = true
    try {
      const stamp = await (snapshot ?? this.#deps.subscriber).load(reason)
      if (this.#state !== 'following') return
      this.#loading = false
      this.#wanted = logEnd
      if (!snapshot) this.#catchUpPosition = 0
      this.#expectedDigests.clear()
      this.#pastDigests.clear()
      this.#counts.loads[reason] = (this.#counts.loads[reason] ?? 0) + 1
      this.#advance(stamp)
      // The next read may be rejected too, so startup does not wait for it.
      if (reason === 'refused' && !snapshot && !this.#mustLoad()) this.#caughtUp.resolve()
      this.#deps.logger.info('full reload finished', { reason, from: before, to: stamp.position })
    } catch (error) {
      this.#loadReason ??= reason
      throw error
    } finally {
      this.#loading = false
    }
  }

  /** Reads and applies one page of the log. Returns false if a full reload is due, for whatever reason. */
  async #pull(): Promise<boolean> {
    this.#wanted = beforeFirstLoad.position
    const path = this.#pullPath
    const from = this.#applied
    const seen = Math.max(from.position, ...this.#expectedDigests.keys())
    const page = await this.#deps.log.read(from, this.#deps.subscriber.eventsMax?.()).catch((error) => {
      this.#wanted = logEnd
      this.#pullPath = path
      throw error
    })
    this.#counts.pulls++
    // An error of `prepare` is ignored here: `apply` fails in the same way, and that failure is handled.
    if (page.kind === 'events') await this.#deps.subscriber.prepare?.(page.events).catch(() => undefined)
    if (this.#state !== 'following') return true
    // A reload requested during the read makes the page useless.
    if (this.#loadReason !== undefined) return false
    if (page.kind === 'events' && !page.more) this.#catchUpPosition = 0
    if (page.kind === 'jump') this.#loadReason = page.reason
    else if (
      page.kind === 'other-history' ||
      !extendsChain(from, page.events) ||
      endsBefore(seen, page, from)
    )
      this.#loadReason = 'other-history'
    else {
      // Events pushed during the read are applied already, and the log may have lost them since.
      const newEvents = page.events.filter(({ position }) => position > this.#applied.position)
      if (this.#applied !== from && !extendsChain(this.#applied, newEvents))
        this.#loadReason = 'other-history'
      else this.#apply(newEvents, page.more, page.path ?? path)
    }
    return this.#loadReason === undefined
  }

  #apply(events: readonly LogEvent[], more: boolean, path: DeliveryPath): void {
    const transactions = transactionsOf(events)
    const end = transactions.findIndex((transaction) => this.#reloadReasonOf(transaction))
    const reason = this.#reloadReasonOf(transactions[end] ?? [])
    this.#applyTogether(end < 0 ? transactions : transactions.slice(0, end), path)
    // The reload reads the primary after the reset, so it contains the rest of this page or is followed by
    // another read.
    this.#loadReason ??= reason
    if (this.#loadReason !== undefined) return
    if (more) {
      this.#pullPath = path
      this.#wanted = logEnd
    }
    if (!this.#mustPull() && this.#applied.position >= this.#catchUpPosition) this.#caughtUp.resolve()
  }

  #reloadReasonOf(transaction: readonly LogEvent[]): string | undefined {
    if (transaction.some(isReset)) return 'reset'
    return transaction.some((event) => this.#contradictsHead(event)) ? 'other-history' : undefined
  }

  /**
   * Applies the transactions in one call, so that all changes of a group commit cost only one message to each
   * worker.
   */
  #applyTogether(transactions: readonly (readonly LogEvent[])[], path: DeliveryPath): void {
    if (transactions.length === 0) return
    const events = transactions.flat()
    try {
      this.#deps.subscriber.apply(events, path)
    } catch (error) {
      if (error instanceof OtherHistory) {
        this.#loadReason = 'other-history'
        return
      }
      // A transaction may be half applied, so the caches are unreliable.
      this.#deps.logger.error('transaction not applied', { error, position: events.at(-1)?.position })
      this.#loadReason = 'apply-failed'
      return
    }
    this.#counts.events += events.length
    this.#counts.transactions += transactions.length
    for (const transaction of transactions) {
      const { position, digest } = transaction.at(-1) as LogEvent
      this.#advance({ position, digest })
    }
  }

  #advance(stamp: Stamp): void {
    this.#applied = stamp
    this.#pastDigests.set(stamp.position, stamp.digest)
    if (this.#pastDigests.size > pastDigestsMax)
      this.#pastDigests.delete(this.#pastDigests.keys().next().value as Position)
    for (const position of this.#expectedDigests.keys())
      if (position <= stamp.position) this.#expectedDigests.delete(position)
    if (this.#loadReason !== undefined) return
    for (const waiter of this.#waiters) if (waiter.position <= stamp.position) waiter.resolve()
  }

  /** Each event is compared, since the head of another history can lie within a transaction of this one. */
  #contradictsHead({ position, digest }: LogEvent): boolean {
    return (this.#expectedDigests.get(position) ?? digest) !== digest
  }

  /** Remembers the digest of a head for `#contradictsHead`. */
  #expectHead({ position, digest }: Stamp): void {
    const expected = this.#expectedDigests.get(position)
    if (expected !== undefined && expected !== digest) this.reset('other-history')
    else this.#expectedDigests.set(position, digest)
    if (this.#expectedDigests.size > expectedDigestsMax)
      this.#expectedDigests.delete(this.#expectedDigests.keys().next().value as Position)
  }

  #logFailure(error: unknown, retries: number): void {
    const { logger } = this.#deps
    const message = this.#loadReason === undefined ? 'log not read' : 'full reload failed'
    const code = codeOf(error)
    if (code === 'load-overtaken') logger.debug(message, { error })
    else if (code !== 'datastore-away') logger.error(message, { error })
    else if (retries === 0) logger.warn(message, { error })
    else logger.debug(message, { error })
  }

  async #backOff(retries: number): Promise<void> {
    const { clock, random } = this.#deps
    const pauseMs = backoffMs(retries, retry, random)
    if (this.#isWoken) return
    this.#wake = new AbortController()
    await clock.sleep(pauseMs, this.#wake.signal)
    this.#wake = undefined
  }

  /** Only a stop ends this wait early. */
  #backOffWhileBusy(retries: number): Promise<void> {
    const { clock, random } = this.#deps
    return clock.sleep(backoffMs(retries, busyRetry, random), this.#stopping.signal)
  }

  #wakeUp(): void {
    this.#isWoken = true
    this.#wake?.abort()
  }
}

/**
 * Returns true if the log ends before a head that was read from it earlier. Then it has lost events. Pages of
 * other nodes prove nothing.
 */
function endsBefore(
  seen: Position,
  { events, more, path }: Extract<Page, { kind: 'events' }>,
  from: Stamp,
): boolean {
  return !more && path === undefined && (events.at(-1)?.position ?? from.position) < seen
}
