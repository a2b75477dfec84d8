// Watches the connections and transactions of a database. The monitor keeps one connection, so it also sees a
// full server. That connection is to another database, so its own work is not counted.
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import type { DatastoreAddress } from '../../support/node/node-process.ts'

const sampleMs = 100
const queryLimitMs = 30_000

export class PostgresMonitor {
  readonly #pool: pg.Pool
  readonly #database: string
  readonly #sampling: Promise<void>
  readonly #samples: number[] = []
  #isStopped = false

  constructor({ host, port, user, password, database }: DatastoreAddress) {
    const limits = {
      idleTimeoutMillis: 0,
      connectionTimeoutMillis: queryLimitMs,
      query_timeout: queryLimitMs,
    }
    this.#pool = new pg.Pool({ host, port, user, password, database: 'postgres', max: 1, ...limits })
    // After a restart of the server, the pool replaces the connection.
    this.#pool.on('error', () => {})
    this.#database = database
    this.#sampling = this.#sample()
  }

  /** Returns the numbers of connections that were seen since the last call. */
  takeConnections(): readonly number[] {
    return this.#samples.splice(0)
  }

  /** Counts the transactions so far, including those of one statement. */
  transactions(): Promise<number> {
    return this.#count('select xact_commit + xact_rollback as count from pg_stat_database where datname = $1')
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#sampling
    await this.#pool.end()
  }

  async #sample(): Promise<void> {
    const connections = `select count(*) from pg_stat_activity where datname = $1 and backend_type = 'client backend'`
    for (; !this.#isStopped; await systemClock.sleep(sampleMs)) {
      // A server that restarts gives no sample.
      const count = await this.#count(connections).catch(() => undefined)
      if (count !== undefined) this.#samples.push(count)
    }
  }

  async #count(statement: string): Promise<number> {
    return Number((await this.#pool.query(statement, [this.#database])).rows[0].count)
  }
}
