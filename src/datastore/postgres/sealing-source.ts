// Provides statements with the datastore's current `Sealing`: which key encrypts which columns. It caches the
// last keyring activation that it has read, and each statement checks in its own snapshot that this is still
// the newest one (`Sealing.check`).
import { type Kysely, sql } from 'kysely'
import type { Keyring } from '../../base/keyring.ts'
import { type Activation, newestActivation, noActivation, noSealing, Sealing } from './sealing.ts'
import type { Tables } from './tables.ts'

export class SealingSource {
  readonly #db: Kysely<Tables>
  readonly #keyring: Keyring
  #cached: Sealing | undefined

  constructor(db: Kysely<Tables>, keyring: Keyring) {
    this.#db = db
    this.#keyring = keyring
  }

  /** Runs `read`, and runs it again with the new sealing if a newer activation has made its sealing stale. */
  use<T>(read: (sealing: Sealing) => Promise<T>): Promise<T> {
    return this.#keyring.isEmpty ? read(noSealing) : this.#retryWhileStale(read)
  }

  /** @throws {DatastoreAway} {DatastoreError} */
  async read(): Promise<Sealing> {
    const { rows } = await sql.raw<Activation>(newestActivation).execute(this.#db)
    this.#cached = new Sealing(this.#keyring, rows[0] ?? noActivation)
    return this.#cached
  }

  /**
   * Returns the id of the active key. Also works on a datastore that is empty or has no keyring table yet.
   * @throws as `read`
   */
  async requireKey(): Promise<string | null> {
    const table = sql`select from pg_tables where schemaname = current_schema() and tablename = 'datastore_keyring'`
    return (await table.execute(this.#db)).rows.length > 0 ? (await this.read()).activation.key_id : null
  }

  async #retryWhileStale<T>(read: (sealing: Sealing) => Promise<T>): Promise<T> {
    for (let sealing = this.#cached ?? (await this.read()); ; sealing = await this.read()) {
      try {
        return await read(sealing)
      } catch (error) {
        if (!isStaleActivation(error)) throw error
      }
    }
  }
}

export function isStaleActivation(error: unknown): boolean {
  return (
    (error as { cause?: { constraint?: string } } | undefined)?.cause?.constraint === 'require_activation'
  )
}
