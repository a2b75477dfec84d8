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
interface Lane {
  running: number
  /** The batch that further lookups can join. */
  open?: Waiter[] | undefined
  endWait?: () => void
}

/** Lookups of a lane that are sent at once. Fewer make larger batches, which cost less per lookup. */
const promptMax = 2
/** A batch waits no longer, so a remote datastore or a hanging connection adds little to a lookup. */
const gatherMs = 5
/** Running batches of all lanes. A link carries 16 large results at once, and the local copy needs some. */
const batchesMax = 8
/** Each key adds a condition to the statement, and its rows to one message. */
const batchKeysMax = 50

/** Twice as many lookups as can be in running batches, so that the next batches are full. */
export const batchedLookupsMax = 2 * batchesMax * batchKeysMax

export class LookupBatcher {
  readonly #store: Pick<StampedReader, 'find'>
  readonly #clock: Clock
  readonly #lanes = new Map<string, Lane>()
  readonly #batches = new ConcurrencyLimiter(batchesMax)

  constructor(store: Pick<StampedReader, 'find'>, clock: Clock) {
    this.#store = store
    this.#clock = clock
  }

  /** Does the same as `StampedReader.find` for one key. A batch follows the relations of its first lookup. */
  find(query: Query, source: ReadSource, relations: readonly Relation[]): Promise<FoundRows> {
    const name = `${source} ${query.lookup.prefix}`
    const lane = this.#lanes.get(name) ?? { running: 0 }
    this.#lanes.set(name, lane)
    const { entity, lookup, values } = query
    if (lane.running < promptMax)
      return this.#count(lane, () => this.#store.find(entity, lookup, [values], source, relations))
    const waiter = { query, relations, ...Promise.withResolvers<FoundRows>() }
    if (lane.open && lane.open.length < batchKeysMax) lane.open.push(waiter)
    else void this.#gather(lane, [waiter], source)
    return waiter.promise
  }

  async #count<T>(lane: Lane, read: () => Promise<T>): Promise<T> {
    lane.running++
    try {
      return await read()
    } finally {
      lane.running--
      lane.endWait?.()
    }
  }

  async #gather(lane: Lane, batch: Waiter[], source: ReadSource): Promise<void> {
    // The previous batch is sent or full, and need not wait any longer.
    lane.endWait?.()
    const { promise, resolve } = Promise.withResolvers<void>()
    lane.open = batch
    lane.endWait = resolve
    await waitAtMost(this.#clock, gatherMs, promise)
    await this.#count(lane, () => this.#send(lane, batch, source))
  }

  /** Halves a batch that fails, until the error reaches only the lookups that cause it. */
  async #send(lane: Lane, batch: readonly Waiter[], source: ReadSource): Promise<void> {
    try {
      const found = await this.#batches.run(() => {
        if (lane.open === batch) lane.open = undefined
        const { query, relations } = batch[0] as Waiter
        const keys = new Map(batch.map(({ query: { values } }) => [cacheKey(query.lookup, values), values]))
        return this.#store.find(query.entity, query.lookup, [...keys.values()], source, relations)
      })
      distribute(found, batch)
    } catch (error) {
      if (batch.length > 1 && mayDependOnKeys(error)) {
        const halves = [batch.slice(0, batch.length / 2), batch.slice(batch.length / 2)]
        await Promise.all(halves.map((half) => this.#send(lane, half, source)))
      } else for (const { reject } of batch) reject(error)
    }
  }
}

/** Gives each lookup only its own rows, so that a row which cannot be opened fails no other lookup. */
function distribute({ value, stamp, related = [] }: FoundRows, batch: readonly Waiter[]): void {
  const byKey = new Map(related.map((one) => [cacheKey(one.lookup, [one.key]), one]))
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
