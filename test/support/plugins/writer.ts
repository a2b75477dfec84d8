// A writer for plugins, for tests without a node.
import type { Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Table } from '../../../src/model/tables/define.ts'
import type { Where, Writer } from '../../../src/plugins/api/host.ts'
import type { ScriptedCatalog } from '../../../src/testing/scripted-catalog.ts'

/** Keeps rows in memory, and puts them into `catalog`, too. */
export class CatalogWriter implements Writer {
  catalog: Pick<ScriptedCatalog, 'put' | 'remove'> | undefined
  /** Called before each write; may throw to make it fail. */
  onWrite: () => void | Promise<void> = () => {}
  readonly #rows = new Map<string, Row[]>()

  rows({ name }: Table): readonly Row[] {
    return this.#rows.get(name) ?? []
  }

  async read(entity: Table, where: Where): Promise<Row | null> {
    return this.#find(entity, where) ?? null
  }

  async update(entity: Table, where: Where, values: Row): Promise<boolean> {
    await this.onWrite()
    const row = this.#take(entity, where)
    if (row) this.#put(entity, { ...row, ...values })
    return row !== undefined
  }

  async insert(entity: Table, values: Row): Promise<Row> {
    await this.onWrite()
    for (const [column, { unique }] of Object.entries(entity.fields))
      if (unique && this.rows(entity).some((row) => row[column] === (values[column] ?? undefined)))
        throw new Error(`${entity.name}.${column} is taken`)
    const unset = Object.fromEntries(Object.keys(entity.fields).map((column) => [column, null]))
    const seconds = Math.floor(Date.now() / 1000)
    const created_at = entity.name.startsWith('gateway_') ? seconds : seconds * 1000
    const row: Row = { ...unset, ...values, id: systemRandom.uuid(), created_at }
    return this.#put(entity, row)
  }

  async remove(entity: Table, where: Where): Promise<boolean> {
    await this.onWrite()
    return this.#take(entity, where) !== undefined
  }

  async exchange(from: Table, where: Where, to: Table, values: Row): Promise<Row | null> {
    await this.onWrite()
    const taken = this.#take(from, where)
    if (!taken) return null
    const kept = Object.entries(taken).filter(([column]) => column in to.fields)
    return this.insert(to, { ...Object.fromEntries(kept), ...values })
  }

  #put({ name }: Table, row: Row): Row {
    this.#rows.set(name, [...(this.#rows.get(name) ?? []), row])
    this.catalog?.put(name, row)
    return row
  }

  #find(entity: Table, where: Where): Row | undefined {
    return this.rows(entity).find((row) =>
      Object.entries(where).every(([column, value]) => (row[column] ?? null) === value),
    )
  }

  #take(entity: Table, where: Where): Row | undefined {
    const taken = this.#find(entity, where)
    if (!taken) return undefined
    this.#rows.set(
      entity.name,
      this.rows(entity).filter((row) => row !== taken),
    )
    this.catalog?.remove(entity.name, ({ id }) => id === taken.id)
    return taken
  }
}
