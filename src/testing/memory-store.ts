// An in-memory datastore for the plugin test bench and for tests of the Admin API.

import { type Actor, nameOfActor } from '../base/actor.ts'
import { type Clock, systemClock } from '../base/clock.ts'
import type { Row } from '../base/json.ts'
import { type Random, systemRandom } from '../base/random.ts'
import type { Stamp, Stamped } from '../base/stamp.ts'
import { toViolation } from '../datastore/rows/constraints.ts'
import { writeEach } from '../datastore/rows/row-changes.ts'
import type {
  Filter,
  IdPage,
  KeyPage,
  Listing,
  PageRequest,
  RowChange,
  RowReader,
  Store,
  StoreTransaction,
  TakeRows,
  WriteResult,
  WrittenRow,
} from '../datastore/rows/store.ts'
import { type Lookup, preloadFilter, type Table } from '../model/tables/define.ts'

export interface MemoryStoreOptions {
  /** All entities, for cascading deletes. Default: none. */
  readonly entities?: readonly Table[]
  /** Called for each changed row, in order; null stands for a missing row. */
  readonly onChange?: (entity: Table, old: Row | null, next: Row | null) => void
  readonly clock?: Clock
  readonly random?: Random
}

/**
 * Lists and rows are immutable and only ever replaced, so a transaction can start from the store's tables
 * without copying them.
 */
type Tables = ReadonlyMap<string, readonly Row[]>

class MemoryReader implements RowReader {
  protected tables: Tables = new Map()
  /** While set, every call throws it. */
  failure: Error | undefined

  rows(name: string): readonly Row[] {
    return this.tables.get(name) ?? []
  }

  async read(entity: Table, where: Filter): Promise<Row | null> {
    return this.matching(entity, where)[0] ?? null
  }

  async list(entity: Table, where: Filter, { size, page }: PageRequest): Promise<Listing> {
    const rows = this.matching(entity, where)
    return { rows: rows.slice((page - 1) * size, page * size), total: rows.length }
  }

  async listById(entity: Table, { where = {}, tags, after, size }: IdPage): Promise<readonly Row[]> {
    const isTagged = (row: Row) => {
      const has = (tag: string) => ((row.tags ?? []) as readonly string[]).includes(tag)
      return !tags || ('some' in tags ? tags.some.some(has) : tags.every.every(has))
    }
    const rows = this.matching(entity, where).filter((row) => String(row.id) > (after ?? '') && isTagged(row))
    return rows.sort((a, b) => (String(a.id) < String(b.id) ? -1 : 1)).slice(0, size)
  }

  async countUpTo(entity: Table, rowsMax: number): Promise<number> {
    return (await this.listById(entity, { after: null, size: rowsMax })).length
  }

  async count(...entities: readonly Table[]): Promise<number> {
    return entities.reduce((sum, entity) => sum + this.matching(entity, {}).length, 0)
  }

  async distinct(entity: Table, column: string): Promise<string[]> {
    return [...new Set(this.matching(entity, {}).map((row) => String(row[column])))].sort()
  }

  protected matching(entity: Table, where: Filter): Row[] {
    if (this.failure) throw this.failure
    const wanted = Object.entries(where)
    return this.rows(entity.name).filter((row) =>
      wanted.every(([column, value]) => (row[column] ?? null) === value),
    )
  }
}

export class MemoryStore extends MemoryReader implements Store {
  readonly #options: Required<MemoryStoreOptions>
  #position = 0
  /** Settles after the last transaction. */
  #previous: Promise<unknown> = Promise.resolve()
  readonly actors: (string | null)[] = []

  constructor(options: MemoryStoreOptions = {}) {
    super()
    const defaults = { entities: [], onChange: () => {}, clock: systemClock, random: systemRandom }
    this.#options = { ...defaults, ...options }
  }

  get position(): number {
    return this.#position
  }

  async find(
    entity: Table,
    lookup: Lookup,
    keys: readonly (readonly (string | null)[])[],
  ): Promise<Stamped<Row[]>> {
    const everywhere = lookup.everywhere ? [lookup.by.map(() => null)] : []
    const found = [...keys, ...everywhere].flatMap((values) =>
      this.matching(entity, Object.fromEntries(lookup.by.map((column, i) => [column, values[i] ?? null]))),
    )
    return { value: [...new Set(found)], stamp: this.#stamp() }
  }

  async scan(entities: readonly Table[], take: TakeRows): Promise<Stamped<number>> {
    const tables = entities.map((entity) => [entity, this.matching(entity, preloadFilter(entity))] as const)
    const stamp = this.#stamp()
    for (const [entity, rows] of tables) await take(entity, rows)
    return { value: tables.reduce((sum, [, rows]) => sum + rows.length, 0), stamp }
  }

  async page(entity: Table, { after, size }: KeyPage): Promise<Stamped<readonly Row[]>> {
    return { value: await this.listById(entity, { after, size }), stamp: this.#stamp() }
  }

  /** Transactions run one after the other, so `work` must not wait for another transaction. */
  write(
    actor: Actor | null,
    work: (transaction: StoreTransaction) => Promise<unknown>,
  ): Promise<WriteResult> {
    const written = this.#previous.then(async () => {
      const transaction = new MemoryTransaction(this.tables, this.failure, this.#options)
      await work(transaction)
      return this.#commit(actor && nameOfActor(actor), transaction)
    })
    this.#previous = written.catch(() => {})
    return written
  }

  #commit(actor: string | null, transaction: MemoryTransaction): WriteResult {
    const { tables, changes, written } = transaction.finish()
    this.tables = tables
    this.#position += changes.length
    if (changes.length > 0) this.actors.push(actor)
    for (const change of changes) this.#options.onChange(...change)
    return { rows: written, stamp: this.#stamp(), nodes: [] }
  }

  #stamp(): Stamp {
    return { position: this.#position, digest: '' }
  }
}

type Change = Parameters<NonNullable<MemoryStoreOptions['onChange']>>

class MemoryTransaction extends MemoryReader implements StoreTransaction {
  readonly #options: Required<MemoryStoreOptions>
  readonly #changes: Change[] = []
  readonly #written: WrittenRow[] = []

  constructor(tables: Tables, failure: Error | undefined, options: Required<MemoryStoreOptions>) {
    super()
    this.tables = tables
    this.failure = failure
    this.#options = options
  }

  async insert(entity: Table, row: Row): Promise<Row> {
    const { clock, random } = this.#options
    const created_at = Math.floor(clock.now() / 1000) * 1000
    return this.#put(entity, null, { created_at, id: random.uuid(), ...row })
  }

  insertMany(entity: Table, rows: readonly Row[]): Promise<readonly Row[]> {
    return Promise.all(rows.map((row) => this.insert(entity, row)))
  }

  async update(
    entity: Table,
    where: Filter,
    revise: (current: Row) => Row | Promise<Row>,
  ): Promise<Row | null> {
    const current = this.matching(entity, where)[0]
    if (!current) return null
    const { id, created_at } = current
    const kept = entity.fields.created_at?.readOnly ? { id, created_at } : { id }
    return this.#put(entity, current, { ...(await revise(current)), ...kept } as Row)
  }

  async remove(
    entity: Table,
    where: Filter,
    checkRemoval?: (current: Row) => void | Promise<void>,
  ): Promise<Row | null> {
    const current = this.matching(entity, where)[0]
    if (!current) return null
    await checkRemoval?.(current)
    return this.#delete(entity, current)
  }

  async take(entity: Table, where: Filter): Promise<Row | null> {
    const taken = this.matching(entity, where).find((row) => !this.#isExpired(entity, row))
    return taken ? this.#delete(entity, taken) : null
  }

  writeAll(changes: readonly RowChange[]): Promise<void> {
    return writeEach(this, changes)
  }

  finish(): { tables: Tables; changes: readonly Change[]; written: readonly WrittenRow[] } {
    if (this.failure) throw this.failure
    return { tables: this.tables, changes: this.#changes, written: this.#written }
  }

  #put(entity: Table, old: Row | null, given: Row): Row {
    const others = this.matching(entity, {}).filter((row) => row !== old)
    const unset = Object.fromEntries(Object.keys(entity.fields).map((column) => [column, null]))
    const row: Row = { ...unset, ...given }
    this.#checkConstraints(entity, row, others)
    const rows = this.rows(entity.name)
    const next = old ? rows.map((one) => (one === old ? row : one)) : [...rows, row]
    this.tables = new Map(this.tables).set(entity.name, next)
    this.#changes.push([entity, old, row])
    this.#written.push({ entity: entity.name, operation: old ? 'update' : 'create', row })
    return row
  }

  #delete(entity: Table, row: Row): Row {
    this.#drop(entity, row)
    this.#written.push({ entity: entity.name, operation: 'delete', row })
    return row
  }

  /** Cascades like the foreign keys of the migrations. */
  #drop(entity: Table, row: Row): void {
    const rest = this.rows(entity.name).filter((one) => one !== row)
    this.tables = new Map(this.tables).set(entity.name, rest)
    for (const other of this.#options.entities) {
      for (const [column, { references, restricts }] of Object.entries(other.fields)) {
        if (references !== entity.name) continue
        const referring = this.rows(other.name).filter((one) => one[column] === row.id)
        if (restricts && referring.length > 0)
          this.#throwViolation('23503', other, `${column}_fkey`, entity, row)
        for (const one of referring) this.#drop(other, one)
      }
    }
    this.#changes.push([entity, row, null])
  }

  /** The expiry time is in milliseconds, or text as Postgres returns it. */
  #isExpired({ expires }: Table, row: Row): boolean {
    const end = expires === undefined ? null : (row[expires] ?? null)
    return end !== null && new Date(end as number | string).getTime() <= this.#options.clock.now()
  }

  #checkConstraints(entity: Table, row: Row, others: readonly Row[]): void {
    for (const [constraint, columns] of Object.entries(uniqueRules(entity))) {
      // Nulls are distinct in single-column constraints only.
      if (columns.length === 1 && (row[columns[0] as string] ?? null) === null) continue
      const isTaken = others.some((other) =>
        columns.every((column) => (other[column] ?? null) === (row[column] ?? null)),
      )
      if (isTaken) this.#throwViolation('23505', entity, constraint, entity, row)
    }
    for (const [column, { references }] of Object.entries(entity.fields)) {
      const value = row[column] ?? null
      if (!references || value === null || this.rows(references).some(({ id }) => id === value)) continue
      this.#throwViolation('23503', entity, `${column}_fkey`, entity, row)
    }
  }

  /** @param owner  the table with the constraint */
  #throwViolation(sqlState: string, owner: Table, constraint: string, entity: Table, row: Row): never {
    const cause = { table: owner.name, constraint: `${owner.name}_${constraint}` }
    const violation = Object.assign(new Error(`violates ${cause.constraint}`), { sqlState, cause })
    this.failure = toViolation(violation, entity, [row], { open: (_, values) => values }) as Error
    throw this.failure
  }
}

/**
 * Returns the columns of unique constraints keyed by the suffix of the constraint's name. The columns of
 * single-row lookups are unique too.
 */
function uniqueRules({ fields, lookups, once }: Table): Readonly<Record<string, readonly string[]>> {
  const unique = Object.keys(fields).filter((column) => fields[column]?.unique)
  const columns = [
    ...unique.map((column) => [column]),
    ...lookups.filter(({ many }) => !many).map(({ by }) => by),
  ]
  const named = columns.filter(([column]) => column !== 'id').map((by) => [`${by.join('_')}_key`, by])
  return { pkey: ['id'], ...(once && { once }), ...Object.fromEntries(named) }
}
