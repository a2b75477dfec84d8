// Keeps slow checks, such as compiling an OpenAPI document, out of a write's transaction, where they would
// block other writes and Postgres would terminate the idle transaction. A check cannot simply run first,
// because a PATCH needs the stored row. So when an attempt reaches an unprepared check, it is rolled back,
// the check runs, and the transaction is retried.

class NotPrepared extends Error {}

/** One instance serves one request. */
export class SlowChecks {
  /** By key. Each function keeps its input alive, and with it the cached result. */
  readonly #prepared = new Map<string, () => Promise<unknown>>()
  #pendingCheck: (() => Promise<unknown>) | undefined

  /** Runs `transact` until all of its checks have been prepared. */
  async around<T>(transact: () => Promise<T>): Promise<T> {
    for (;;)
      try {
        return await transact()
      } catch (error) {
        if (!(error instanceof NotPrepared)) throw error
        await this.#pendingCheck?.()
      }
  }

  /** See `References`. */
  readonly require = (key: string, prepare: () => Promise<unknown>): void => {
    if (this.#prepared.has(key)) return
    this.#prepared.set(key, prepare)
    this.#pendingCheck = prepare
    throw new NotPrepared()
  }
}
