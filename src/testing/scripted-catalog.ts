// A fake catalog (the source from which requests look up configuration rows) for tests. It can delay lookups,
// so that a test controls what changes while a request waits. Like the real catalog, it returns the same
// objects while they are unchanged, and its views detect changes.
import { isDeepStrictEqual } from 'node:util'
import type { Row } from '../base/json.ts'
import type { Catalog, Lookup, Projection, Table, View } from '../catalog/catalog.ts'
import { LookupUnavailable } from '../catalog/errors.ts'
import { cacheKey } from '../catalog/keys.ts'
import { isProjected } from '../catalog/projected-tables.ts'
import { gatewayTables } from '../model/stored.ts'
import { namedPartOf } from '../model/tables/define.ts'

export class ScriptedCatalog implements Catalog {
  /** Called before each lookup, which waits for the promise and fails if it throws. */
  onLookup: (key: string) => void | Promise<void> = () => {}
  readonly #rows = new Map<string, Row[]>()
  readonly #results = new Map<string, readonly Row[]>()
  readonly #projections: Readonly<Record<string, Projection>>
  readonly #waiters = new Set<{ readonly position: number; readonly resolve: () => void }>()
  #position = 1

  /** @param others  the in-memory projections of tables other than `apis`, by table name */
  constructor(apis: Projection, others: Readonly<Record<string, Projection>> = {}) {
    this.#projections = { apis, ...others }
  }

  position(): number {
    return this.#position
  }

  /** The log positions that requests are waiting for. */
  get waitedFor(): number[] {
    return [...this.#waiters].map(({ position }) => position)
  }

  async waitForPosition(position: number, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const waiter = { position, resolve }
    this.#waiters.add(waiter)
    signal.addEventListener('abort', () => resolve())
    if (!signal.aborted) await promise
    this.#waiters.delete(waiter)
  }

  /** Sets the log position without changing any row, as after a restore of the datastore. */
  rewind(position: number): void {
    this.#position = position
  }

  /** Inserts or replaces the row with that ID. */
  put(entity: string, row: Row): void {
    const rows = this.#rowsOf(entity)
    const i = rows.findIndex(({ id }) => id === row.id)
    const old = rows[i] ?? null
    if (old) rows[i] = row
    else rows.push(row)
    this.#applyChange(entity, old, row)
  }

  remove(entity: string, where: (row: Row) => boolean): void {
    for (const row of [...this.#rowsOf(entity)].filter(where)) {
      this.#rowsOf(entity).splice(this.#rowsOf(entity).indexOf(row), 1)
      this.#applyChange(entity, row, null)
    }
  }

  /** Makes all lookups fail until the returned function is called. */
  makeUnreachable(): () => void {
    const before = this.onLookup
    this.onLookup = (key) => {
      throw new LookupUnavailable(key)
    }
    return () => {
      this.onLookup = before
    }
  }

  view(onLookup?: () => void): View {
    const reads: { query: Query; rows: readonly Row[] }[] = []
    const lookUp = (...[entity, lookup, ...values]: Parameters<View['many']>) => {
      const query = { entity, lookup, values }
      const complete = () => {
        const rows = this.#resultOf(query)
        reads.push({ query, rows })
        onLookup?.()
        return rows
      }
      const delay = this.onLookup(cacheKey(lookup, values))
      return delay ? delay.then(complete) : complete()
    }
    return {
      position: this.#position,
      many: lookUp,
      one: (...query) => {
        const rows = lookUp(...query)
        return rows instanceof Promise ? rows.then((rows) => rows[0] ?? null) : (rows[0] ?? null)
      },
      noteLookup: () => onLookup?.(),
      holds: () => reads.every(({ query, rows }) => this.#resultOf(query) === rows),
    }
  }

  #resultOf({ entity, lookup, values }: Query): readonly Row[] {
    const key = cacheKey(lookup, values)
    const rows = this.#rowsOf(entity.name).filter((row) =>
      [values, ...(lookup.everywhere ? [[]] : [])].some((values) =>
        lookup.by.every((column, i) => (row[column] ?? null) === (values[i] ?? null)),
      ),
    )
    const before = this.#results.get(key)
    if (before && isDeepStrictEqual(before, rows)) return before
    this.#results.set(key, rows)
    return rows
  }

  #rowsOf(entity: string): Row[] {
    const rows = this.#rows.get(entity) ?? []
    this.#rows.set(entity, rows)
    return rows
  }

  #applyChange(entity: string, old: Row | null, next: Row | null): void {
    this.#position++
    const stored = Object.values(gatewayTables).find(({ name }) => name === entity)
    const kept = (row: Row | null) => (row && (!stored || isProjected(stored, row)) ? row : null)
    if (kept(old) || kept(next)) this.#projections[entity]?.patch(kept(old), kept(next))
    const named = (row: Row | null) => (kept(row) ? null : row)
    if (stored && (named(old) || named(next)))
      this.#projections[namedPartOf(stored)]?.patch(named(old), named(next))
    for (const { position, resolve } of this.#waiters) if (position <= this.#position) resolve()
  }
}

interface Query {
  readonly entity: Table
  readonly lookup: Lookup
  readonly values: readonly (string | null)[]
}
