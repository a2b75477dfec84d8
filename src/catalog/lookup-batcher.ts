// Lets concurrent lookups in the datastore share statements. A lookup is sent at once while few statements
// of its kind are running. Otherwise it waits for one of them to end, and other lookups join it meanwhile.
//
// Invariant: a lookup joins only a batch that has not been sent. A running statement may have missed a commit
// that the caller must see.
import { type Clock, waitAtMost } from '../base/clock.ts'
import { ConcurrencyLimiter } from '../base/concurrency-limiter.ts'
import type { Row } from '../base/json.ts'
import { mayDependOnKeys } from '../datastore/rows/errors.ts'
import type { FoundRows, ReadSource, RelatedRows, Relation, StampedReader } from '../datastore/rows/store.ts'
import { cacheKey, isCachedUnder, type Query } from './keys.ts'

interface Waiter extends PromiseWithResolvers<FoundRows> {
  readonly query: Query
  readonly relations: readonly Relation[]
}

/** The statements of one lookup and one source. */
interface LookupQueue {
  running: number
  /** The batch that further lookups can join. */
  open?: Waiter[] | undefined
  endWait?: () => void
}

/**
 * Up to this many lookups per queue are sent immediately, without batching. Fewer make larger batches, which
 * cost less per lookup.
 */
const immediateMax = 2
/** A batch waits no longer, so a remote datastore or a hanging connection adds little to a lookup. */
const gatherMs = 5
/**
 * The maximum number of running batches across all queues. A data plane's link to its control plane carries
 * 16 large results at once, and the local copy needs some of those.
 */
const batchesMax = 8
/** Each key adds a condition to the statement, and its rows to one message. */
const batchKeysMax = 50

/** Twice as many lookups as can be in running batches, so that the next batches are full. */
export const batchedLookupsMax = 2 * batchesMax * batchKeysMax

export class LookupBatcher {
  readonly #store: Pick<StampedReader, 'find'>
  readonly #clock: Clock
  readonly #queues = new Map<string, LookupQueue>()
  readonly #batches = new ConcurrencyLimiter(batchesMax)

  constructor(store: Pick<StampedReader, 'find'>, clock: Clock) {
    this.#store = store
    this.#clock = clock
  }

  /** Does the same as `StampedReader.find` for one key. A batch follows the relations of its first lookup. */
  find(query: Query, source: ReadSource, relations: readonly Relation[]): Promise<FoundRows> {
    const name = `${source} ${query.lookup.prefix}`
    const queue = this.#queues.get(name) ?? { running: 0 }
    this.#queues.set(name, queue)
    const { entity, lookup, values } = query
    if (queue.running < immediateMax)
      return this.#runCounted(queue, () => this.#store.find(entity, lookup, [values], source, relations))
    const waiter = { query, relations, ...Promise.withResolvers<FoundRows>() }
    if (queue.open && queue.open.length < batchKeysMax) queue.open.push(waiter)
    else void this.#gather(queue, [waiter], source)
    return waiter.promise
  }

  async #runCounted<T>(queue: LookupQueue, read: () => Promise<T>): Promise<T> {
    queue.running++
    try {
      return await read()
    } finally {
      queue.running--
      queue.endWait?.()
    }
  }

  async #gather(queue: LookupQueue, batch: Waiter[], source: ReadSource): Promise<void> {
    // The previous batch is sent or full, and need not wait any longer.
    queue.endWait?.()
    const { promise, resolve } = Promise.withResolvers<void>()
    queue.open = batch
    queue.endWait = resolve
    await waitAtMost(this.#clock, gatherMs, promise)
    await this.#runCounted(queue, () => this.#send(queue, batch, source))
  }

  /** Halves a batch that fails, until the error reaches only the lookups that cause it. */
  async #send(queue: LookupQueue, batch: readonly Waiter[], source: ReadSource): Promise<void> {
    try {
      const found = await this.#batches.run(() => {
        if (queue.open === batch) queue.open = undefined
        const { query, relations } = batch[0] as Waiter
        const keys = new Map(batch.map(({ query: { values } }) => [cacheKey(query.lookup, values), values]))
        return this.#store.find(query.entity, query.lookup, [...keys.values()], source, relations)
      })
      distribute(found, batch)
    } catch (error) {
      if (batch.length > 1 && mayDependOnKeys(error)) {
        const halves = [batch.slice(0, batch.length / 2), batch.slice(batch.length / 2)]
        await Promise.all(halves.map((half) => this.#send(queue, half, source)))
      } else for (const { reject } of batch) reject(error)
    }
  }
}

/** Gives each lookup only its own rows, so that a row which cannot be decrypted fails no other lookup. */
function distribute({ value, stamp, related = [] }: FoundRows, batch: readonly Waiter[]): void {
  const byKey = new Map(related.map((entry) => [cacheKey(entry.lookup, [entry.key]), entry]))
  const follow = (rows: readonly Row[], relations: readonly Relation[]): RelatedRows[] =>
    rows.flatMap((row) =>
      relations.flatMap(({ column, lookup, next }) => {
        const found = byKey.get(cacheKey(lookup, [row[column] as string | null]))
        return found ? [found, ...follow(found.rows, next)] : []
      }),
    )
  for (const { query, relations, resolve } of batch) {
    const key = cacheKey(query.lookup, query.values)
    const rows = value.filter((row) => isCachedUnder(key, query.lookup, row))
    resolve({ value: rows, stamp, related: follow(rows, relations) })
  }
}
