// Tracks the users of the embedded server by a shared advisory lock. It belongs to a connection, so it ends
// with the process. A node that can lock it exclusively when it leaves was the last user.
import pg from 'pg'
import { codeOf } from '../../../base/errors.ts'
import { PostgresSession } from '../session.ts'
import type { ServerAddress } from './embedded-server.ts'

/** In the database `postgres`, which has no other advisory locks. */
const key = 0x74726f6f

/** The server is on the same machine, so longer means that it is not responding. */
const responseTimeoutMs = 10_000

export class Lease {
  readonly #client: PostgresSession
  readonly #onLost: () => void

  /**
   * Connects, takes the lock, and creates the database if it is missing.
   * @param lost    called once if the connection ends before `end`, which means that the server is stopping
   * @param signal  aborts the connection attempt
   * @returns undefined if another node is stopping the server, or if the signal was aborted
   */
  static async take(
    address: ServerAddress,
    lost: () => void,
    signal?: AbortSignal,
  ): Promise<Lease | undefined> {
    if (signal?.aborted) return undefined
    const client = new PostgresSession({
      ...address,
      ssl: false,
      database: 'postgres',
      application_name: 'troop lease',
      connectionTimeoutMillis: responseTimeoutMs,
      query_timeout: responseTimeoutMs,
      keepAlive: true,
    })
    const disconnect = () => client.connection.stream.destroy()
    signal?.addEventListener('abort', disconnect, { once: true })
    try {
      await client.connect()
      const { rows } = await client.query(`select pg_try_advisory_lock_shared(${key}) as got`)
      if (rows[0].got) {
        await ensureDatabase(client, address.database)
        return new Lease(client, lost)
      }
    } catch (error) {
      await client.end()
      throw error
    } finally {
      signal?.removeEventListener('abort', disconnect)
    }
    await client.end()
    return undefined
  }

  private constructor(client: PostgresSession, lost: () => void) {
    this.#client = client
    this.#onLost = lost
    client.once('end', lost)
  }

  /**
   * Releases the lease. Returns true if this was the last one. Then the caller must stop the server, and new
   * users wait until `end`.
   */
  async leave(): Promise<boolean> {
    this.#client.off('end', this.#onLost)
    await this.#client.query(`select pg_advisory_unlock_shared(${key})`)
    const { rows } = await this.#client.query(`select pg_try_advisory_lock(${key}) as got`)
    return rows[0].got
  }

  async end(): Promise<void> {
    this.#client.off('end', this.#onLost)
    await this.#client.end()
  }
}

async function ensureDatabase(client: PostgresSession, name: string): Promise<void> {
  const found = await client.query('select from pg_database where datname = $1', [name])
  if (found.rowCount !== 0) return
  try {
    await client.query(`create database ${pg.escapeIdentifier(name)}`)
  } catch (error) {
    // duplicate_database, or unique_violation for concurrent attempts: another node has created it.
    if (codeOf(error) !== '42P04' && codeOf(error) !== '23505') throw error
  }
}
