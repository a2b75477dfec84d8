// Keeps the indexes of the log built, in the background. An update or the restore of a dump can leave one
// missing.
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { buildLogIndexes } from '../../datastore/postgres/log-indexes.ts'

export interface LogIndexerDeps {
  readonly database: Database
  /** A restore that is under way creates its indexes itself. */
  readonly isAway: () => boolean
  readonly clock: Clock
  readonly logger: Logger
}

/** The rest of the start goes first. */
const firstDelayMs = 2000
/** A round without work reads the catalog once. */
const intervalMs = 60_000
/** A build that fails has cost a scan of the log, and may fail for the same reason again. */
const failurePauseMs = 10 * 60_000

export class LogIndexer {
  readonly #deps: LogIndexerDeps
  readonly #stopping = new AbortController()

  constructor(deps: LogIndexerDeps) {
    this.#deps = deps
  }

  start(): void {
    void this.#run()
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #run(): Promise<void> {
    const { clock, isAway } = this.#deps
    const { signal } = this.#stopping
    await clock.sleep(firstDelayMs, signal)
    while (!signal.aborted) {
      const hasFailed = !isAway() && !(await this.#build(signal))
      await clock.sleep(hasFailed ? failurePauseMs : intervalMs, signal)
    }
  }

  /** Returns false if Postgres has refused or cancelled a build. */
  async #build(signal: AbortSignal): Promise<boolean> {
    const { database, clock, logger } = this.#deps
    let index: string | undefined
    const onBuilding = (name: string) => {
      index = name
      logger.info('building an index of the log', { index })
    }
    try {
      const outcome = await buildLogIndexes(database, { clock, signal, onBuilding })
      if (index && outcome === 'complete') logger.info('the log is indexed')
      return true
    } catch (error) {
      // HeadPoller reports an unreachable datastore.
      if (signal.aborted || codeOf(error) === 'datastore-away') return true
      logger.warn('an index of the log was not built', { index, error })
      return false
    }
  }
}
