// Deletes expired rows, except credentials that a configuration file has declared. Every node runs the sweep,
// and skips rows that another node is deleting.
import { sql } from 'kysely'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { every, type Loop } from '../../base/loop.ts'
import type { Random } from '../../base/random.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { isDeclared } from '../../datastore/rows/declared-rows.ts'
import { isExpired } from '../../datastore/rows/expiry.ts'
import type { Table } from '../../model/tables/define.ts'

export interface SweeperDeps {
  readonly database: Database
  readonly entities: () => readonly Table[]
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** Mean interval, with ±50% jitter. Each run is a cheap index scan. */
const everyMs = 60_000

/** Rows per statement, which holds their locks for about 10 ms. */
const rowsMax = 1000

/**
 * Fewer for tables in the event log, because their events form one transaction and one message to each node.
 */
const loggedMax = 100

/** Recorded in events. */
const actor = 'expiry'

export class Sweeper {
  readonly loop: Loop
  readonly #deps: SweeperDeps

  constructor(deps: SweeperDeps) {
    this.#deps = deps
    const { clock, random, logger } = deps
    const pauseMs = () => everyMs * (0.5 + random.fraction())
    // A failure is not important, since the next round repeats the work.
    const logFailure = (error: unknown) => logger.debug('expired rows could not be deleted', { error })
    this.loop = every(clock, () => this.sweep().catch(logFailure).then(pauseMs), pauseMs)
  }

  /** @throws {DatastoreAway} {DatastoreError} */
  async sweep(): Promise<void> {
    for (const entity of this.#deps.entities()) {
      if (entity.expires === undefined) continue
      const batchSize = entity.logged === false ? rowsMax : loggedMax
      let removed = batchSize
      while (removed === batchSize && !this.loop.signal.aborted)
        removed = await this.#remove(entity, batchSize)
    }
  }

  /** Returns the number of deleted rows. */
  async #remove(entity: Table, batchSize: number): Promise<number> {
    const table = sql.table(entity.name)
    const isKept = entity.logged === false ? sql`false` : isDeclared('entity')
    const query = sql`
      delete from ${table} where ctid = any (array(
        select ctid from ${table} entity where ${isExpired(entity)} and not ${isKept}
        limit ${batchSize} for update skip locked
      ))`
    const { database } = this.#deps
    if (entity.logged === false) return Number((await query.execute(database.primary)).numAffectedRows)
    // Like any write, this holds the lock of the log briefly and notifies the nodes.
    const { value } = await database.transaction((trx) => query.execute(trx), { actor, isBackground: true })
    return Number(value.numAffectedRows)
  }
}
