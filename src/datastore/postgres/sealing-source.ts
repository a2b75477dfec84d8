// Gives statements the sealing of the datastore. It remembers the last activation that it has read,
// and the statement itself checks in its snapshot that this is still the newest one (`Sealing.check`).
import { type Kysely, sql } from 'kysely'
import type { Keyring } from '../../base/keyring.ts'
import { type Activation, newestActivation, noActivation, noSealing, Sealing } from './sealing.ts'
import type { Tables } from './tables.ts'

export class SealingSource {
  readonly #db: Kysely<Tables>
  readonly #keyring: Keyring
  #known: Sealing | undefined

  constructor(db: Kysely<Tables>, keyring: Keyring) {
    this.#db = db
    this.#keyring = keyring
  }

  /** Runs `read`, and runs it again with the new sealing if an activation has overtaken it. */
  use<T>(read: (sealing: Sealing) => Promise<T>): Promise<T> {
    return this.#keyring.isEmpty ? read(noSealing) : this.#repeat(read)
  }

  /** @throws {DatastoreAway} {DatastoreError} */
  async read(): Promise<Sealing> {
    const { rows } = await sql.raw<Activation>(newestActivation).execute(this.#db)
    this.#known = new Sealing(this.#keyring, rows[0] ?? noActivation)
    return this.#known
  }

  /**
   * Returns the id of the active key. Also takes a datastore that is empty, or older than the keyring.
   * @throws as `read`
   */
  async requireKey(): Promise<string | null> {
    const table = sql`select from pg_tables where schemaname = current_schema() and tablename = 'datastore_keyring'`
    return (await table.execute(this.#db)).rows.length > 0 ? (await this.read()).activation.key_id : null
  }

  async #repeat<T>(read: (sealing: Sealing) => Promise<T>): Promise<T> {
    for (let sealing = this.#known ?? (await this.read()); ; sealing = await this.read()) {
      try {
        return await read(sealing)
      } catch (error) {
        if (!isOvertaken(error)) throw error
      }
    }
  }
}

export function isOvertaken(error: unknown): boolean {
  return (
    (error as { cause?: { constraint?: string } } | undefined)?.cause?.constraint === 'require_activation'
  )
}
