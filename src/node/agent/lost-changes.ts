// Reports the changes that this node had applied and the log no longer has, after a restore or a failover. A lost
// deletion makes a revoked credential valid again, so the operator must learn which changes to make again.
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position, Stamp } from '../../base/stamp.ts'
import type { LogEvent } from '../../event-log/event.ts'
import { type EventPages, type LoggedChange, toLoggedChange } from '../../event-log/event-pages.ts'

/** The end of the history that this node has applied. */
export interface AppliedTail {
  /** The stamp before `transactions`. */
  readonly base: Stamp
  readonly transactions: readonly (readonly LogEvent[])[]
}

export interface Loss {
  /** Oldest first, with their secrets. */
  readonly changes: readonly LoggedChange[]
  /** Changes up to this position may be lost too, but this node no longer had them. Null if the list is complete. */
  readonly unknownUntil: Position | null
}

export interface LostChangesDeps {
  readonly eventPages: Pick<EventPages, 'read'>
  /** Stores the report without secrets, and returns the path of its file. */
  readonly save: (loss: Loss) => Promise<string>
  readonly clock: Clock
  readonly logger: Logger
}

/** Keeps the error line short enough for log collectors. The file has all changes. */
const listedMax = 20
const retryMs = 1000

export class LostChanges {
  readonly #deps: LostChangesDeps
  readonly #stopping = new AbortController()
  /** End of the last tail. A failed reload is repeated, and must not report its loss again. */
  #lastDigest: string | undefined
  #count = 0

  constructor(deps: LostChangesDeps) {
    this.#deps = deps
  }

  /** Changes reported so far. A report that lists no change counts as one. */
  get count(): number {
    return this.#count
  }

  /** Compares the tail with the log, and reports a loss. Waits for an unreachable datastore. Never rejects. */
  async check(tail: AppliedTail): Promise<void> {
    const { clock, logger } = this.#deps
    const { signal } = this.#stopping
    const { digest } = tail.transactions.at(-1)?.at(-1) ?? tail.base
    if (digest === this.#lastDigest) return
    this.#lastDigest = digest
    while (!signal.aborted) {
      try {
        return await this.#report(await this.#findLoss(tail))
      } catch (error) {
        if (codeOf(error) !== 'datastore-away')
          return logger.warn('log not checked for lost changes', { error })
        await clock.sleep(retryMs, signal)
      }
    }
  }

  /** Reports a loss if the log lacks the stamp of the last run's receipt. @throws the error of the read */
  async checkReceipt(base: Stamp): Promise<void> {
    if (base.digest === this.#lastDigest) return
    await this.#report(await this.#findLoss({ base, transactions: [] }))
    this.#lastDigest = base.digest
  }

  stop(): void {
    this.#stopping.abort()
  }

  /** Digests chain, so everything after the first lost transaction is lost too, and a binary search finds it. */
  async #findLoss({ base, transactions }: AppliedTail): Promise<Loss> {
    const stamps = [base, ...transactions.map((events) => events.at(-1) as LogEvent)]
    let [low, firstLost] = [0, stamps.length]
    // Most reloads lose nothing, which the newest stamp shows in one read.
    for (let at = firstLost - 1; low < firstLost; at = (low + firstLost) >> 1) {
      if (await isLost(this.#deps.eventPages, stamps[at] as Stamp)) firstLost = at
      else low = at + 1
    }
    const events = transactions.slice(Math.max(0, firstLost - 1)).flat()
    return {
      // Nodes register again by themselves.
      changes: events.map(toLoggedChange).filter(({ entity }) => entity !== 'nodes'),
      unknownUntil: firstLost === 0 ? base.position : null,
    }
  }

  async #report(loss: Loss): Promise<void> {
    const { save, logger } = this.#deps
    const { changes, unknownUntil } = loss
    if (changes.length === 0 && unknownUntil === null) return
    this.#count += Math.max(1, changes.length)
    const saved = await save(loss).then(
      (file) => ({ file }),
      (error) => ({ error }),
    )
    logger.error('the datastore has lost changes', {
      count: changes.length,
      ...(unknownUntil !== null && { unknownUntil }),
      ...saved,
      changes: changes.slice(0, listedMax).map(summarize),
    })
  }
}

/** A pruned position proves no loss. */
async function isLost(eventPages: Pick<EventPages, 'read'>, { position, digest }: Stamp): Promise<boolean> {
  const page = await eventPages.read({ after: position, size: 0 })
  return position >= page.firstKept && page.digest !== digest
}

function summarize({ position, entity, operation, old, new: row, actor }: LoggedChange) {
  return { position, entity, operation, id: (row ?? old)?.id, actor }
}
