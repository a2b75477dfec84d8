// A catalog over plain rows that can delay lookups, so that a test decides what changes while a request
// waits. Like the real one, it returns the same objects while they are unchanged, and its views notice
// changes.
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
  readonly #answers = new Map<string, readonly Row[]>()
  readonly #projections: Readonly<Record<string, Projection>>
  readonly #waiters = new Set<{ readonly position: number; readonly resolve: () => void }>()
  #position = 1

  /** @param others  projections of other tables than `apis`, by their names */
  constructor(apis: Projection, others: Readonly<Record<string, Projection>> = {}) {
    this.#projections = { apis, ...others }
  }

  position(): number {
    return this.#position
  }

  /** Positions with waiting requests. */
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

  /** Simulates another history with the same rows. */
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
    this.#moved(entity, old, row)
  }

  remove(entity: string, where: (row: Row) => boolean): void {
    for (const row of [...this.#rowsOf(entity)].filter(where)) {
      this.#rowsOf(entity).splice(this.#rowsOf(entity).indexOf(row), 1)
      this.#moved(entity, row, null)
    }
  }

  /** Makes all lookups fail until the returned function is called. */
  away(): () => void {
    const before = this.onLookup
    this.onLookup = (key) => {
      throw new LookupUnavailable(key)
    }
    return () => {
      this.onLookup = before
    }
  }

  view(onLookup?: () => void): View {
    const given: { query: Query; rows: readonly Row[] }[] = []
    const ask = (...[entity, lookup, ...values]: Parameters<View['many']>) => {
      const query = { entity, lookup, values }
      const answer = () => {
        const rows = this.#answer(query)
        given.push({ query, rows })
        onLookup?.()
        return rows
      }
      const held = this.onLookup(cacheKey(lookup, values))
      return held ? held.then(answer) : answer()
    }
    return {
      position: this.#position,
      many: ask,
      one: (...query) => {
        const rows = ask(...query)
        return rows instanceof Promise ? rows.then((rows) => rows[0] ?? null) : (rows[0] ?? null)
      },
      noteLookup: () => onLookup?.(),
      holds: () => given.every(({ query, rows }) => this.#answer(query) === rows),
    }
  }

  #answer({ entity, lookup, values }: Query): readonly Row[] {
    const key = cacheKey(lookup, values)
    const rows = this.#rowsOf(entity.name).filter((row) =>
      [values, ...(lookup.everywhere ? [[]] : [])].some((values) =>
        lookup.by.every((column, i) => (row[column] ?? null) === (values[i] ?? null)),
      ),
    )
    const before = this.#answers.get(key)
    if (before && isDeepStrictEqual(before, rows)) return before
    this.#answers.set(key, rows)
    return rows
  }

  #rowsOf(entity: string): Row[] {
    const rows = this.#rows.get(entity) ?? []
    this.#rows.set(entity, rows)
    return rows
  }

  #moved(entity: string, old: Row | null, next: Row | null): void {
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
