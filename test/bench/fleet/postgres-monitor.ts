// Watches the connections and transactions of a database. The monitor keeps one connection, so it also sees a
// full server. That connection is to another database, so its own work is not counted.
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import pg from 'pg'
import { systemClock } from '../../../src/base/clock.ts'
import type { DatastoreAddress } from '../../support/node/node-process.ts'
import { childrenCpuMs, threadsCpuMs } from '../../support/usage.ts'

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

  /**
   * Returns the CPU time of the server's processes so far, also of exited processes, but not of the monitor's
   * own.
   * @param dir  see `TestServer.dir`
   */
  async cpuMs(dir: string): Promise<number> {
    const postmaster = Number.parseInt(await readFile(join(dir, 'data', 'postmaster.pid'), 'utf8'), 10)
    const { rows } = await this.#pool.query('select pid from pg_stat_activity where pid <> pg_backend_pid()')
    const running = await Promise.all(rows.map(({ pid }) => threadsCpuMs(pid).catch(() => 0)))
    return running.reduce((sum, ms) => sum + ms, await childrenCpuMs(postmaster))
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
