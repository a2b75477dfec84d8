// Keeps slow checks, such as compiling an OpenAPI document, out of a write's transaction, where they would
// block other writes and Postgres would terminate the idle transaction. A check cannot simply run first,
// because a PATCH needs the stored row. So when an attempt reaches an unprepared check, it is rolled back,
// the check runs within the memory budget, and the transaction is retried.
import { checkMemory, needsScan, type ParseMemory } from '../../base/parsing/parse-memory.ts'
import type { RequirePrepared } from '../../model/schema.ts'

class NotPrepared extends Error {}

/** An attempt reads and validates the row, which leaves this much garbage for each character of the input. */
const bytesPerRetriedCharacter = 10

/** One instance serves one request. */
export class SlowChecks {
  /** By key. Each function keeps its input alive, and with it the cached result. */
  readonly #prepared = new Map<string, unknown>()
  readonly #memory: ParseMemory
  #pendingCheck: (() => Promise<unknown>) | undefined

  constructor(memory: ParseMemory) {
    this.#memory = memory
  }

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

  readonly require: RequirePrepared = (key, prepare) => {
    if (this.#prepared.has(key)) return
    this.#prepared.set(key, prepare)
    // The key contains the input. A small one needs little memory, and must stay writable on a full node.
    const memory = needsScan(this.#memory, key) ? this.#memory : undefined
    this.#pendingCheck = async () => {
      await prepare(memory)
      // The garbage of the check may fill all free memory, so it has to go before the next attempt.
      checkMemory(memory, bytesPerRetriedCharacter * key.length)
    }
    throw new NotPrepared()
  }
}
