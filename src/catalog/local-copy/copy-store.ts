// Serves Admin API reads from the local copy, with the results that Postgres would give. The copy
// has indexes only for lookups, so other reads scan an entire table, page by page.
import type { Json, Row } from '../../base/json.ts'
import type { Stamped } from '../../base/stamp.ts'
import type {
  BatchedListing,
  BatchedReader,
  Filter,
  IdPage,
  Listing,
  PageRequest,
  RowSearch,
  SearchRequest,
  Store,
  TagCounts,
} from '../../datastore/rows/store.ts'
import type { Lookup, Table } from '../../model/tables/define.ts'
import { byCreation, idOf } from '../apply.ts'
import { cacheKey } from '../keys.ts'
import { readPages } from './copied-rows.ts'
import type { CopyReads } from './copy-storage.ts'
import { CopyUnusable } from './errors.ts'
import { compareValues, containsWord, hasTags, hasValues, orderOf, tagsOf } from './row-conditions.ts'

/**
 * Runs `read` on the committed rows of a complete entity.
 * @throws {CopyUnusable}
 */
export type ReadCopy = <T>(entity: Table, read: (storage: CopyReads) => Promise<T>) => Promise<T>

type RowTest = (row: Row) => boolean

interface Window {
  readonly order: (a: Row, b: Row) => number
  readonly skipped: number
  readonly size: number
  /** Returns what to keep of a row in the window. Default: all of it. */
  readonly keep?: (row: Row) => Row
}

/** A page of 1,000 such rows has 4 MB. */
const keptRowBytesMax = 4096

/** All methods throw {CopyUnusable} for an entity that the copy lacks, or has only partially. */
export class CopyStore implements Store, RowSearch {
  readonly batched: BatchedReader = {
    list: (entity, where, { size, page }) => {
      const window = { order: byCreation, skipped: (page - 1) * size, size }
      return this.#inBatches(entity, 'created_at', (keep) =>
        select(this.#rows(entity, where), () => true, { ...window, keep }),
      )
    },
    listById: (entity, page) =>
      this.#inBatches(entity, 'id', async (keep) => {
        const rows = await this.listById(entity, page, keep)
        return { rows, total: rows.length }
      }),
  }
  readonly #readCopy: ReadCopy

  constructor(readCopy: ReadCopy) {
    this.#readCopy = readCopy
  }

  async read(entity: Table, where: Filter): Promise<Row | null> {
    return (await this.list(entity, where, { size: 1, page: 1 })).rows[0] ?? null
  }

  list(entity: Table, where: Filter, { size, page }: PageRequest): Promise<Listing> {
    return select(this.#rows(entity, where), () => true, {
      order: byCreation,
      skipped: (page - 1) * size,
      size,
    })
  }

  async listById(
    entity: Table,
    { where = {}, tags, after, size }: IdPage,
    keep = (row: Row) => row,
  ): Promise<readonly Row[]> {
    const found: Row[] = []
    for await (const rows of this.#rows(entity, where, after)) {
      found.push(...rows.filter((row) => hasTags(row, tags)).map(keep))
      if (found.length >= size) break
    }
    return found.slice(0, size)
  }

  async countUpTo(entity: Table, rowsMax: number): Promise<number> {
    return (await this.listById(entity, { after: null, size: rowsMax })).length
  }

  async count(...entities: readonly Table[]): Promise<number> {
    let total = 0
    for (const entity of entities) for await (const { length } of this.#rows(entity)) total += length
    return total
  }

  async distinct(entity: Table, column: string): Promise<readonly string[]> {
    return [...(await this.#valuesOf(entity, column))].map(String).sort()
  }

  async search(entity: Table, request: SearchRequest): Promise<BatchedListing> {
    const { where, tags, oneOf, words, skipped, size } = request
    const choices = Object.entries(oneOf).map(([column, ids]): RowTest => {
      const values = new Set<Json>(ids ?? [null])
      return (row) => values.has(row[column] ?? null)
    })
    const tests = [
      ...choices,
      ...(await Promise.all(words.map((word) => this.#createWordTest(entity, request, word)))),
    ]
    const matches = (row: Row) => hasTags(row, tags) && tests.every((test) => test(row))
    const window = { order: orderOf(request), skipped, size }
    return this.#inBatches(entity, request.sort.column, (keep) =>
      select(this.#rows(entity, where), matches, { ...window, keep }),
    )
  }

  async countTags(entity: Table, size: number): Promise<TagCounts> {
    const counts = new Map<string, number>()
    for await (const rows of this.#rows(entity))
      for (const tag of rows.flatMap((row) => tagsOf(row) ?? [])) counts.set(tag, (counts.get(tag) ?? 0) + 1)
    const all = [...counts].map(([tag, rows]) => ({ tag, rows }))
    return all.sort((a, b) => b.rows - a.rows || compareValues(a.tag, b.tag)).slice(0, size)
  }

  /** The lookup need not be one of the entity's own. */
  async find(
    entity: Table,
    lookup: Lookup,
    keys: readonly (readonly (string | null)[])[],
  ): Promise<Stamped<readonly Row[]>> {
    const all = lookup.everywhere ? [...keys, []] : keys
    const filters = all.map((key) =>
      Object.fromEntries(lookup.by.map((column, i) => [column, key[i] ?? null])),
    )
    const matches = (row: Row) => filters.some((filter) => hasValues(entity, row, filter))
    const unlimitedWindow = { order: byCreation, skipped: 0, size: Number.POSITIVE_INFINITY }
    const { stamp } = await this.#readCopy(entity, (storage) => storage.find(entity.name, 0, []))
    if (lookup.by.join() === 'id') {
      const rows = await Promise.all(filters.map((filter) => this.read(entity, filter)))
      return { value: rows.filter((row) => row !== null), stamp }
    }
    return { value: (await select(this.#rows(entity), matches, unlimitedWindow)).rows, stamp }
  }

  readonly scan = rejectUnsupported
  readonly page = rejectUnsupported
  readonly write = rejectUnsupported

  /** Keeps only the id and the sort column of a large row, and reads the row again when it is sent. */
  async #inBatches(
    entity: Table,
    sortColumn: string,
    list: (keep: (row: Row) => Row) => Promise<Listing>,
  ): Promise<BatchedListing> {
    const stubs = new WeakSet<Row>()
    const { rows, total } = await list((row) => {
      if (JSON.stringify(row).length <= keptRowBytesMax) return row
      const stub = { id: idOf(row), [sortColumn]: row[sortColumn] ?? null }
      stubs.add(stub)
      return stub
    })
    const read = (stub: Row) => this.read(entity, { id: idOf(stub) })
    async function* batches() {
      const batch: Row[] = []
      for (const kept of rows) {
        const row = stubs.has(kept) ? await read(kept) : kept
        if (row) batch.push(row)
        if (row !== kept) yield batch.splice(0)
      }
      yield batch
    }
    return { total, batches: batches() }
  }

  async #createWordTest(
    listed: Table,
    { columns, related, wordParts }: SearchRequest,
    word: string,
  ): Promise<RowTest> {
    // Ids are searched only for words of 8 characters or more, since shorter ones occur in many ids.
    const searched = /^[\da-f-]{8,}$/i.test(word) ? [...columns, 'id'] : columns
    const tests = await Promise.all(
      related.map(async ({ own, entity, other, column }): Promise<RowTest> => {
        // A million consumers can match the word, so only those that the listed rows refer to are kept.
        const referred = await this.#valuesOf(listed, own)
        const isFound = (row: Row) => referred.has(row[other] ?? null) && containsWord(row[column], word)
        const values = referred.size > 0 ? await this.#valuesOf(entity, other, isFound) : referred
        return (row) => values.has(row[own] ?? null)
      }),
    )
    const parts = Object.entries(wordParts?.get(word) ?? {})
    if (parts.length > 0)
      tests.push((row) => parts.every(([column, part]) => containsWord(row[column], part)))
    return (row) =>
      searched.some((column) => containsWord(row[column], word)) || tests.some((test) => test(row))
  }

  /** Returns the distinct values of a column in the matching rows, except null. */
  async #valuesOf(entity: Table, column: string, matches: RowTest = () => true): Promise<ReadonlySet<Json>> {
    const values = new Set<Json>()
    for await (const rows of this.#rows(entity))
      for (const row of rows.filter(matches)) values.add(row[column] ?? null)
    values.delete(null)
    return values
  }

  /** Yields the matching rows in the order of their ids, starting after `after`. */
  async *#rows(
    entity: Table,
    where: Filter = {},
    after: string | null = null,
  ): AsyncGenerator<readonly Row[]> {
    const matches = (row: Row) => hasValues(entity, row, where) && (after === null || idOf(row) > after)
    const indexed = await this.#lookUp(entity, where)
    const page: CopyReads['page'] = (...range) => this.#readCopy(entity, (storage) => storage.page(...range))
    for await (const rows of indexed ? [indexed] : readPages({ page }, entity.name, after))
      yield rows.filter(matches)
  }

  /** Returns the rows that may match, by id; undefined if no index fits the filter. */
  async #lookUp(entity: Table, where: Filter): Promise<readonly Row[] | undefined> {
    const { name, lookups, fields } = entity
    if (typeof where.id === 'string') {
      // The storage has no read by id, so a page is read from just before the id. All UUIDs are equally long.
      const id = where.id.toLowerCase()
      const start = id.slice(0, -1) + String.fromCharCode(id.charCodeAt(id.length - 1) - 1)
      const rows = await this.#readCopy(entity, (storage) => storage.page(name, start, 1))
      return rows.map(({ image }) => JSON.parse(image) as Row)
    }
    const index = lookups.findIndex(({ by }) => by.every((column) => typeof where[column] === 'string'))
    const lookup = lookups[index]
    if (!lookup) return undefined
    const values = lookup.by.map((column) => {
      const value = String(where[column])
      return fields[column]?.type === 'id' ? value.toLowerCase() : value
    })
    const found = await this.#readCopy(entity, (storage) =>
      storage.find(name, index, [cacheKey(lookup, values)]),
    )
    return found.value
      .map((image) => JSON.parse(image) as Row)
      .sort((a, b) => compareValues(idOf(a), idOf(b)))
  }
}

/** Keeps only the rows up to the end of the window, so memory does not grow with the table. */
async function select(
  pages: AsyncIterable<readonly Row[]>,
  matches: RowTest,
  { order, skipped, size, keep = (row) => row }: Window,
): Promise<Listing> {
  let first: Row[] = []
  let total = 0
  for await (const page of pages) {
    const rows = new Set(page.filter(matches))
    total += rows.size
    first = first
      .concat([...rows])
      .sort(order)
      .slice(0, skipped + size)
      .map((row) => (rows.has(row) ? keep(row) : row))
  }
  return { rows: first.slice(skipped), total }
}

/** A plan or a write must never be based on the copy. */
async function rejectUnsupported(): Promise<never> {
  throw new CopyUnusable('the local copy can only serve Admin API reads')
}
