// Stands in for the transaction of a write of one row, and holds no lock. The call that writes the row
// commits it, if the row is still as it was read. A row that is not logged needs no lock of the log, and is
// written alone.
import assert from 'node:assert/strict'
import { isDeepStrictEqual } from 'node:util'
import type { Clock } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import type { Table } from '../../model/tables/define.ts'
import { RunAlone } from './shared-commits.ts'
import type {
  Filter,
  IdPage,
  PageRequest,
  RowReader,
  RowWrite,
  SharedCommits,
  StoreTransaction,
  VersionedRow,
} from './store.ts'

export interface OneRowDeps {
  readonly reader: RowReader
  readonly shared: Pick<SharedCommits, 'find'>
  /** Returns the row as it is stored. */
  readonly commit: (write: RowWrite) => Promise<Row>
  readonly clock: Clock
}

/** The clocks of the node and the datastore may disagree on whether a row has expired. */
const expiryMarginMs = 60_000

export class OneRowTransaction implements StoreTransaction {
  readonly #deps: OneRowDeps
  #state: 'open' | 'as-locked' | 'written' = 'open'
  /** As in a real transaction, it lasts even if the work catches it. */
  #failure: unknown

  constructor(deps: OneRowDeps) {
    this.#deps = deps
  }

  /**
   * @throws {RunAlone} also if the work refuses or finds nothing to write. Its reads held no lock, so they
   *   may have missed an earlier write that is still committing.
   */
  async run(work: (transaction: StoreTransaction) => Promise<unknown>): Promise<void> {
    await work(this).catch((error) => {
      if (this.#state === 'written') throw error
    })
    if (this.#state !== 'written') throw this.#failure ?? new RunAlone()
  }

  async read(entity: Table, where: Filter): Promise<Row | null> {
    return (await this.#read(() => this.#deps.shared.find(entity, where)))?.row ?? null
  }

  readonly list = (entity: Table, where: Filter, page: PageRequest) =>
    this.#read((rows) => rows.list(entity, where, page))
  readonly listById = (entity: Table, page: IdPage) => this.#read((rows) => rows.listById(entity, page))
  readonly countUpTo = (entity: Table, rowsMax: number) =>
    this.#read((rows) => rows.countUpTo(entity, rowsMax))
  readonly count = (...entities: readonly Table[]) => this.#read((rows) => rows.count(...entities))
  readonly distinct = (entity: Table, column: string) => this.#read((rows) => rows.distinct(entity, column))
  readonly insertMany = () => this.#giveUp()
  readonly writeAll = () => this.#giveUp()

  insert(entity: Table, after: Row): Promise<Row> {
    return entity.logged === false ? this.#giveUp() : this.#commit({ entity, after })
  }

  async update(
    entity: Table,
    where: Filter,
    revise: (current: Row) => Row | Promise<Row>,
  ): Promise<Row | null> {
    const before = await this.#findToWrite(entity, where)
    if (!before) return null
    const after = await revise(before.row)
    return changesNothing(before.row, after) ? this.#giveUp() : this.#commit({ entity, before, after })
  }

  async remove(
    entity: Table,
    where: Filter,
    agree?: (current: Row) => void | Promise<void>,
  ): Promise<Row | null> {
    const before = await this.#findToWrite(entity, where)
    if (!before) return null
    // An expired row is removed on the way to another write, and `take` must not return it.
    const endMs = Number(before.row[entity.expires ?? ''] ?? Number.POSITIVE_INFINITY)
    if (endMs < this.#deps.clock.now() + expiryMarginMs) return this.#giveUp()
    await agree?.(before.row)
    return this.#commit({ entity, before })
  }

  take(entity: Table, where: Filter): Promise<Row | null> {
    return this.remove(entity, where)
  }

  async #findToWrite(entity: Table, where: Filter): Promise<VersionedRow | null> {
    if (entity.logged === false) return this.#giveUp()
    const found = await this.#read(() => this.#deps.shared.find(entity, where))
    if (found) this.#state = 'as-locked'
    return found
  }

  /**
   * A check that reads under the lock of a row may rely on it, since it keeps new rows from referring to that
   * one.
   */
  #read<T>(read: (rows: RowReader) => Promise<T>): Promise<T> {
    assert(this.#state !== 'written', 'a write of one row goes on after its commit')
    return this.#state === 'as-locked' ? this.#giveUp() : this.#call(() => read(this.#deps.reader))
  }

  async #commit(write: RowWrite): Promise<Row> {
    assert(this.#state !== 'written', 'a write of one row has a second one')
    const row = await this.#call(() => this.#deps.commit(write))
    this.#state = 'written'
    return row
  }

  #giveUp(): Promise<never> {
    return this.#call(() => Promise.reject(new RunAlone()))
  }

  async #call<T>(call: () => Promise<T>): Promise<T> {
    try {
      if (this.#failure === undefined) return await call()
    } catch (error) {
      this.#failure ??= error
    }
    throw this.#failure
  }
}

/** Such an update has no event, so a shared commit would leave it out after waiting for the log. */
function changesNothing(before: Row, after: Row): boolean {
  return isDeepStrictEqual({ ...before, updated_at: null }, { ...after, updated_at: null })
}
