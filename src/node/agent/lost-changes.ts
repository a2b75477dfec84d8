// Reports the changes that this node had applied and the log no longer has, after a restore or a failover. A
// lost deletion makes a revoked credential valid again, so the operator needs a list of the changes to redo.
//
// A loss can be detected in two ways: by checking the recent transactions in memory against the log, and by
// comparing the previous local copy with the rebuilt one. Only the comparison is sure to be complete, and can
// prove that nothing was lost, so a report waits for it.

import type { Clock, Timer } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Keyring } from '../../base/keyring.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position, Stamp } from '../../base/stamp.ts'
import type { Comparison, Difference } from '../../catalog/local-copy/copy-comparer.ts'
import type { LogEvent } from '../../event-log/event.ts'
import { type EventPages, type LoggedChange, toLoggedChange } from '../../event-log/event-pages.ts'

/** The end of the history that this node has applied. */
export interface AppliedTail {
  /** The stamp (log position and digest) just before `transactions`. */
  readonly base: Stamp
  readonly transactions: readonly (readonly LogEvent[])[]
}

interface LostEvents {
  /** Oldest first, with their secrets. */
  readonly changes: readonly LoggedChange[]
  /** Changes up to this position may be lost too, but this node no longer had them. Null if it had all. */
  readonly unknownUntil: Position | null
  /**
   * The names of the nodes whose registrations are lost. These alone cause no report, because nodes restore
   * their registrations automatically.
   */
  readonly nodes: readonly string[]
}

export interface Loss extends LostEvents {
  /**
   * The rows that differ between the copies, including secrets. Undefined if no previous copy was compared.
   */
  readonly differences: AsyncIterable<Difference> | undefined
  /**
   * True if the changes and the differences together cover everything that this node had and Postgres has
   * lost.
   */
  readonly isComplete: boolean
}

export interface LostChangesDeps {
  /** True if the node keeps a local copy, so that `onCompared` follows each load. */
  readonly hasCopy: boolean
  readonly keyring: Keyring
  readonly eventPages: Pick<EventPages, 'read'>
  /**
   * Returns the names of the nodes whose lost registrations were written back. These losses may be older than
   * the recent transactions.
   */
  readonly takeWrittenBack: () => readonly string[]
  /** Stores the report without secrets, and returns the path of its file. */
  readonly save: (loss: Loss) => Promise<string>
  readonly clock: Clock
  readonly logger: Logger
}

/** Keeps the error line short enough for log collectors. The file has all changes. */
const listedMax = 20
const retryMs = 1000

/** A new copy that takes longer may never be complete, so the known part of a loss is reported first. */
const comparisonLimitMs = 60_000

export class LostChanges {
  readonly #deps: LostChangesDeps
  readonly #stopping = new AbortController()
  /**
   * The digest at the end of the last checked tail. A failed reload is repeated, and must not report its loss
   * again.
   */
  #lastDigest: string | undefined
  #count = 0
  /** A loss that is reported before the comparison and again after it counts once. */
  readonly #counted = new WeakMap<LostEvents, number>()
  /** Resolves when the checks of the log have ended. */
  #checked: Promise<void> = Promise.resolve()
  /** A loss that waits for the comparison of the copies. */
  #pendingLoss: { readonly events: LostEvents; readonly timer: Timer } | undefined

  constructor(deps: LostChangesDeps) {
    this.#deps = deps
  }

  /** Changes reported so far. A report that lists no change counts as one. */
  get count(): number {
    return this.#count
  }

  /**
   * Compares the tail with the log, and reports a loss. Waits for an unreachable datastore. Never rejects.
   */
  check(tail: AppliedTail): Promise<void> {
    const { digest } = tail.transactions.at(-1)?.at(-1) ?? tail.base
    if (digest !== this.#lastDigest) this.#checked = this.#checked.then(() => this.#checkLog(tail))
    this.#lastDigest = digest
    return this.#checked
  }

  /**
   * Reports a loss if the log lacks the stamp in the previous run's receipt (the on-disk record of the
   * highest position that the node may have acknowledged).
   * @throws the error of the read
   */
  async checkReceipt(base: Stamp): Promise<void> {
    if (base.digest === this.#lastDigest) return
    await this.#reportOrDefer(await this.#findLoss({ base, transactions: [] }))
    this.#lastDigest = base.digest
  }

  /**
   * Reports the differences of the copies, together with the loss that waits for them. Never rejects.
   * @param comparison  undefined if the node had no previous copy
   */
  async onCompared(comparison: Comparison | undefined): Promise<void> {
    await this.#checked
    const pending = this.#takePendingLoss()
    // Events that were pruned may explain the differences.
    if (!comparison || comparison.history === 'unknown') return pending && this.#report(pending)
    const { history, position, isEmpty, count } = comparison
    const events = pending ?? { changes: [], nodes: [], unknownUntil: history === 'other' ? position : null }
    // An empty copy is not compared, so it cannot show that the changes are still there.
    const isCompared = (change: LoggedChange) => !isEmpty && covers(comparison, change.position)
    const isHarmless = count === 0 && isComplete(events, comparison) && events.changes.every(isCompared)
    if (!isHarmless) await this.#report(events, comparison)
  }

  /** A pending loss is dropped. The next run detects it again, because the previous copy stays on disk. */
  stop(): void {
    this.#stopping.abort()
    this.#takePendingLoss()
  }

  async #checkLog(tail: AppliedTail): Promise<void> {
    const { clock, logger } = this.#deps
    const { signal } = this.#stopping
    while (!signal.aborted) {
      try {
        return await this.#reportOrDefer(await this.#findLoss(tail))
      } catch (error) {
        if (codeOf(error) !== 'datastore-away')
          return logger.warn('log not checked for lost changes', { error })
        await clock.sleep(retryMs, signal)
      }
    }
  }

  /**
   * Digests chain, so everything after the first lost transaction is lost too, and a binary search finds it.
   */
  async #findLoss({ base, transactions }: AppliedTail): Promise<LostEvents> {
    const { keyring } = this.#deps
    const stamps = [base, ...transactions.map((events) => events.at(-1) as LogEvent)]
    let [low, firstLost] = [0, stamps.length]
    // Most reloads lose nothing, which the newest stamp shows in one read.
    for (let at = firstLost - 1; low < firstLost; at = (low + firstLost) >> 1) {
      if (await isLost(this.#deps.eventPages, stamps[at] as Stamp)) firstLost = at
      else low = at + 1
    }
    const events = transactions.slice(Math.max(0, firstLost - 1)).flat()
    const all = events.map((event) => toLoggedChange(event, keyring))
    return {
      changes: all.filter(({ entity, operation }) => entity !== 'nodes' && operation !== 'check'),
      nodes: registeredBy(all),
      unknownUntil: firstLost === 0 ? base.position : null,
    }
  }

  async #reportOrDefer(events: LostEvents): Promise<void> {
    const { hasCopy, clock } = this.#deps
    if (events.changes.length === 0 && events.unknownUntil === null) return
    // A second loss before the comparison belongs to a history that the previous copy never had.
    if (!hasCopy || this.#pendingLoss || this.#stopping.signal.aborted) return this.#report(events)
    this.#pendingLoss = { events, timer: clock.after(comparisonLimitMs, () => void this.#report(events)) }
  }

  #takePendingLoss(): LostEvents | undefined {
    const pending = this.#pendingLoss
    this.#pendingLoss = undefined
    pending?.timer.cancel()
    return pending?.events
  }

  async #report(events: LostEvents, comparison?: Comparison): Promise<void> {
    const { save, takeWrittenBack, logger } = this.#deps
    const { changes, unknownUntil } = events
    const count = Math.max(changes.length, comparison?.count ?? 0)
    const complete = isComplete(events, comparison)
    this.#count += Math.max(1, count) - (this.#counted.get(events) ?? 0)
    this.#counted.set(events, Math.max(1, count))
    const saved = await save({
      ...events,
      nodes: [...new Set([...events.nodes, ...takeWrittenBack()])].sort(),
      differences: comparison?.differences(),
      isComplete: complete,
    }).then(
      (file) => ({ file }),
      (error) => ({ error }),
    )
    logger.error('the datastore has lost changes', {
      count,
      complete,
      ...(unknownUntil !== null && { unknownUntil }),
      ...saved,
      changes: changes.slice(0, listedMax).map(summarize),
    })
  }
}

/** Returns the nodes that have registered in these changes, and have not left in them. */
function registeredBy(changes: readonly LoggedChange[]): string[] {
  const names = new Set<string>()
  for (const { entity, old, new: row } of changes) {
    if (entity !== 'nodes') continue
    if (!row || row.status === 'left') names.delete(String((row ?? old)?.name))
    else if (row.life !== old?.life) names.add(String(row.name))
  }
  return [...names]
}

function isComplete({ unknownUntil }: LostEvents, comparison: Comparison | undefined): boolean {
  return unknownUntil === null || (comparison !== undefined && covers(comparison, unknownUntil))
}

/** Returns true if the differences show the effect of all lost changes up to `until`. */
function covers({ history, hasAllTables, position }: Comparison, until: Position): boolean {
  return history === 'other' && hasAllTables && position >= until
}

/** A pruned position proves no loss. */
async function isLost(eventPages: Pick<EventPages, 'read'>, { position, digest }: Stamp): Promise<boolean> {
  const page = await eventPages.read({ after: position, size: 0 })
  return position >= page.firstKept && page.digest !== digest
}

function summarize({ position, entity, operation, old, new: row, actor }: LoggedChange) {
  return { position, entity, operation, id: (row ?? old)?.id, actor }
}
