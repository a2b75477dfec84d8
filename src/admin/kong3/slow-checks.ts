// Keeps slow checks, such as the compilation of an OpenAPI document, out of a write's transaction. There they
// would hold up other writes, and Postgres would end the idle transaction. A check cannot simply run first,
// because a PATCH needs the stored row. So the first attempt is rolled back when it meets a check.

class NotPrepared extends Error {}

/** One instance serves one request. */
export class SlowChecks {
  /** By key. Each function keeps its input alive, and with it the cached result. */
  readonly #prepared = new Map<string, () => Promise<unknown>>()
  #missing: (() => Promise<unknown>) | undefined

  /** Runs `transact` until all of its checks have been prepared. */
  async around<T>(transact: () => Promise<T>): Promise<T> {
    for (;;)
      try {
        return await transact()
      } catch (error) {
        if (!(error instanceof NotPrepared)) throw error
        await this.#missing?.()
      }
  }

  /** See `References`. */
  readonly require = (key: string, prepare: () => Promise<unknown>): void => {
    if (this.#prepared.has(key)) return
    this.#prepared.set(key, prepare)
    this.#missing = prepare
    throw new NotPrepared()
  }
}
