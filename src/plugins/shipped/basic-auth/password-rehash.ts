// Replaces Kong's SHA-1 hashes with argon2id at login, the only time when the password is known.

import type { ConcurrencyLimiter } from '../../../base/concurrency-limiter.ts'
import type { Row } from '../../../base/json.ts'
import type { Table } from '../../../model/tables/define.ts'
import type { PluginHost } from '../../api/host.ts'

/** The table that stores the credentials. */
export interface LoginTable {
  /** Its first lookup is by user name. */
  readonly entity: Table
  /** Column with the id of the consumer. */
  readonly owner: string
  /**
   * Computes the hash that replaces a SHA-1 at login, the only time when the password is known. If not set,
   * the SHA-1 stays.
   */
  readonly rehash?: (password: string, digest: string) => Promise<string>
}

/** Pause after a failure, so that not every request tries to write to a failed Postgres. */
const pauseMs = 10_000

/** Runs one rehash at a time; other credentials wait for their user's next login. */
export class PasswordRehash {
  readonly #host: PluginHost
  readonly #limiter: ConcurrencyLimiter
  readonly #table: LoginTable
  #running: Promise<void> | undefined
  #pausedUntil = Number.NEGATIVE_INFINITY

  constructor(host: PluginHost, limiter: ConcurrencyLimiter, table: LoginTable) {
    this.#host = host
    this.#table = table
    this.#limiter = limiter
  }

  /** @param password  already verified */
  start(credential: Row, password: string): void {
    const { rehash } = this.#table
    if (!rehash || this.#running || this.#limiter.waiting > 0) return
    const { clock, logger } = this.#host
    if (clock.monotonic() < this.#pausedUntil) return
    this.#running = this.#replace(credential, () => rehash(password, String(credential.password)))
      .catch((error) => {
        // A data plane is never allowed to write a credential, so it does not retry.
        const isFinal = error.reason === 'write-refused'
        this.#pausedUntil = isFinal ? Number.POSITIVE_INFINITY : clock.monotonic() + pauseMs
        logger.warn('password hash not upgraded from SHA-1', { credential: credential.id, error })
      })
      .finally(() => {
        this.#running = undefined
      })
  }

  async stop(): Promise<void> {
    await this.#running
  }

  /**
   * Updates the row only if it still has the old hash: a password change or another thread may have updated
   * it.
   */
  async #replace({ id, password: old }: Row, hash: () => Promise<string>): Promise<void> {
    const password = await this.#limiter.run(hash)
    await this.#host.writer.update(
      this.#table.entity,
      { id: String(id), password: String(old) },
      { password },
    )
  }
}
