// Compares the projected (preloaded) rows with the datastore after a node joins, and retries until that has
// succeeded.
import type { Timer } from '../base/clock.ts'
import type { CheckedCatalog, ConsistencyChecker } from './consistency-checker.ts'

/** The retries back off, since each attempt may scan all projected tables. */
const retryMs = { first: 1000, most: 60_000 }

export class RowRevalidation {
  readonly #catalog: CheckedCatalog
  readonly #checker: ConsistencyChecker
  #retry: Timer | undefined
  #isStopped = false

  constructor(catalog: CheckedCatalog, checker: ConsistencyChecker) {
    this.#catalog = catalog
    this.#checker = checker
  }

  /** Never rejects. */
  async run(attempt = 0): Promise<void> {
    const { history, clock, logger } = this.#catalog
    this.#retry?.cancel()
    // A load that is in progress started after the join, and may read newer rows than this check.
    if (history() === undefined) return
    try {
      await this.#checker.repairRows()
    } catch (error) {
      if (attempt === 0) logger.warn('projected rows not revalidated', { error })
      if (this.#isStopped) return
      const waitMs = Math.min(retryMs.first * 2 ** attempt, retryMs.most)
      this.#retry?.cancel()
      this.#retry = clock.after(waitMs, () => void this.run(attempt + 1))
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#retry?.cancel()
  }
}
