// Finishes a rebuild of the local copy: replaces the previous copy with the next copy, once that is complete
// and their differences are reported. A node that is killed before then still has the previous copy, and its
// next run finds the same differences.
import { backoffMs } from '../../base/backoff.ts'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Random } from '../../base/random.ts'
import type { RowChange } from '../../event-log/event.ts'
import { type Comparison, CopyComparer, type CopyComparerOptions } from './copy-comparer.ts'
import { unreachableRetry } from './copy-content.ts'
import type { CopyStorage } from './copy-storage.ts'
import { CopyUnusable, FormerCopyUnreadable } from './errors.ts'

export interface CopyRebuildOptions extends Omit<CopyComparerOptions, 'former'> {
  readonly storage: CopyStorage
  /** Gets undefined if there is no previous copy that can be read. Must not reject. */
  readonly onCompared: (comparison: Comparison | undefined) => Promise<void>
  /** Resolves after the last commit of the previous copy. */
  readonly closePrevious: () => Promise<void> | undefined
  readonly onDone: () => void
  /** Called if the storage fails. */
  readonly onFailure: (error: unknown) => void
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

export class CopyRebuild {
  readonly #options: CopyRebuildOptions
  readonly #comparer: CopyComparer
  readonly #stopping = new AbortController()
  #isStarted = false

  constructor(options: CopyRebuildOptions) {
    this.#options = options
    this.#comparer = new CopyComparer({ ...options, former: options.storage.previous })
  }

  apply(changes: readonly RowChange[]): void {
    this.#comparer.apply(changes)
  }

  /** Does nothing before the next copy is complete, and after the first time. */
  start(): void {
    const { nextCopy, onDone, onFailure } = this.#options
    if (this.#isStarted || !nextCopy.isComplete) return
    this.#isStarted = true
    const { signal } = this.#stopping
    this.#run().then(
      () => signal.aborted || onDone(),
      (error) => signal.aborted || onFailure(error),
    )
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #run(): Promise<void> {
    const { storage, nextCopy, onCompared, closePrevious, logger } = this.#options
    const { signal } = this.#stopping
    const found = await this.#compare()
    const comparison = typeof found === 'object' ? found : undefined
    signal.throwIfAborted()
    await onCompared(comparison)
    signal.throwIfAborted()
    await closePrevious()
    await nextCopy.committed
    signal.throwIfAborted()
    if (!nextCopy.isComplete) throw new CopyUnusable('the tables changed while the copy was being filled')
    const folder = await storage.promote(comparison ? mayBeLastBackup(comparison) : found === 'unreadable')
    if (folder) logger.warn('local copy set aside', { folder, position: comparison?.position })
  }

  /**
   * Compares both copies, and retries while the event log cannot be read. The next copy serves lookups
   * meanwhile.
   */
  async #compare(): Promise<Comparison | 'none' | 'unreadable'> {
    const { storage, clock, random, logger } = this.#options
    const { signal } = this.#stopping
    for (let retries = 0; ; retries++) {
      signal.throwIfAborted()
      const state = await storage.readState().catch(() => 'unreadable' as const)
      if (typeof state !== 'object') return state ?? 'none'
      try {
        return await this.#comparer.compare(state)
      } catch (error) {
        if (error instanceof FormerCopyUnreadable) return 'unreadable'
        if (error instanceof CopyUnusable) throw error
        logger.debug('local copies not compared', { error })
        await clock.sleep(backoffMs(retries, unreachableRetry, random), signal)
      }
    }
  }
}

function mayBeLastBackup({ isEmpty, history, hasAllTables, count }: Comparison): boolean {
  return count > 0 || (!isEmpty && history !== 'same' && !hasAllTables)
}
