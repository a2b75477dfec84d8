// Keeps the warning about Kong's tables up to date while a node runs, since a Kong node may still write to
// them.
import { sql } from 'kysely'
import { every, type Loop } from '../../base/loop.ts'
import type { Database } from '../../datastore/postgres/database.ts'
import { queryOneRow } from '../../datastore/postgres/migration-session.ts'
import { hasRoutes } from '../../datastore/postgres/notes.ts'
import type { SystemServices } from '../../node/host/datastore.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { datastoreProblem, type RowProblem } from '../../reports/row-problem.ts'
import type { Config } from '../../settings/config.ts'
import { findDifference, tracksKongTables } from './kong-tables.ts'

export interface KongWatcherDeps {
  readonly database: Database
  readonly config: Config
  readonly plugins: () => readonly Plugin[]
  readonly services: SystemServices
}

/** Postgres can take this long to publish the statistics of a session. */
const intervalMs = 10_000

/** A comparison reads all of Kong's entities. The pause after it is this many times as long, at least. */
const pauseFactor = 50

const plaintextWarning =
  "Kong's tables in this database contain plaintext secrets, and so does every dump; drop them once " +
  'you no longer need Kong'

export class KongWatcher {
  readonly loop: Loop
  readonly #deps: KongWatcherDeps
  #warning: string | undefined
  /** The result of `#readActivity` before the last comparison. */
  #comparedActivity: string | undefined
  #hasKongTables = false

  constructor(deps: KongWatcherDeps) {
    this.#deps = deps
    this.loop = every(
      deps.services.clock,
      () => this.#round(),
      () => intervalMs,
    )
  }

  get problems(): readonly RowProblem[] {
    const problems = this.#warning === undefined ? [] : [datastoreProblem('kong-import', this.#warning)]
    const isExposed = this.#hasKongTables && this.#deps.database.keyring.active
    return isExposed ? [...problems, datastoreProblem('kong-secrets', plaintextWarning)] : problems
  }

  /** Stores the result of the comparison at startup. */
  setWarning(warning: string | undefined): void {
    this.#warning = warning
  }

  /** Ends the loop if the database has no Kong tables. */
  async #round(): Promise<number | undefined> {
    const { database, config, services } = this.#deps
    const { clock, logger } = services
    try {
      this.#hasKongTables = await this.#findKongTables()
      const compares = this.#warning !== undefined || (await tracksKongTables(database, config))
      if (!compares && !this.#hasKongTables) return undefined
      const startMs = clock.monotonic()
      if (compares) await this.#compare()
      return Math.max(intervalMs, (clock.monotonic() - startMs) * pauseFactor)
    } catch (error) {
      logger.debug("Kong's tables could not be compared", { error })
      return intervalMs
    }
  }

  /**
   * Queries Postgres, because a session still reports the schema that it has avoided after Kong's tables are
   * dropped.
   */
  async #findKongTables(): Promise<boolean> {
    const { database } = this.#deps
    const { avoided } = await database.placement()
    const query = sql`select from pg_tables where schemaname = ${avoided} and tablename = 'plugins'`
    return avoided !== undefined && (await query.execute(database.primary)).rows.length > 0
  }

  async #compare(): Promise<void> {
    const { database, plugins, services } = this.#deps
    const activity = await this.#readActivity()
    if (activity === this.#comparedActivity) return
    const { warning, staleRecord } = (await findDifference(database, { plugins: plugins(), services })) ?? {}
    if (warning !== undefined && warning !== this.#warning)
      services.logger.warn("the gateway may differ from Kong's tables", { reason: warning })
    this.#warning = warning
    // Other warnings, such as that of a failed read, can end without a write.
    this.#comparedActivity = warning === undefined || staleRecord ? activity : undefined
  }

  /** Returns a string that changes with each write to Kong's schema, each import, and the first route. */
  async #readActivity(): Promise<string> {
    const { database } = this.#deps
    const { avoided = null } = await database.placement()
    const query = sql<{ activity: string }>`
      select concat_ws(' ', sum(n_tup_ins + n_tup_upd + n_tup_del), (select max(at) from datastore_notes),
        ${hasRoutes}) as activity
      from pg_stat_user_tables where schemaname = ${avoided}`
    return (await queryOneRow(database.primary, query)).activity
  }
}
