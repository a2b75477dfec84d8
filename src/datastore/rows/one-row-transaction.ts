// A lock-free substitute for a transaction, for a write of a single row. The call that writes the row also
// commits it, together with other writes (shared-commits.ts), if the row is still as it was read. Anything
// else throws `RunAlone`, and the write is retried in a real transaction. A write to a table outside the
// event log always runs alone, since it needs no lock on the log.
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
  /** `as-locked`: the row to write has been read, so a real transaction would hold its lock now. */
  #state: 'open' | 'as-locked' | 'written' = 'open'
  /** The first error. As in a real transaction, it fails all later calls even if the work catches it. */
  #failure: unknown

  constructor(deps: OneRowDeps) {
    this.#deps = deps
  }

  /**
   * @throws {RunAlone} also if the work throws or finds nothing to write. Its reads held no lock, so they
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
  readonly insertMany = () => this.#fallBackToTransaction()
  readonly writeAll = () => this.#fallBackToTransaction()

  insert(entity: Table, after: Row): Promise<Row> {
    return entity.logged === false ? this.#fallBackToTransaction() : this.#commit({ entity, after })
  }

  async update(
    entity: Table,
    where: Filter,
    revise: (current: Row) => Row | Promise<Row>,
  ): Promise<Row | null> {
    const before = await this.#findToWrite(entity, where)
    if (!before) return null
    const after = await revise(before.row)
    return changesNothing(before.row, after)
      ? this.#fallBackToTransaction()
      : this.#commit({ entity, before, after })
  }

  async remove(
    entity: Table,
    where: Filter,
    checkRemovable?: (current: Row) => void | Promise<void>,
  ): Promise<Row | null> {
    const before = await this.#findToWrite(entity, where)
    if (!before) return null
    // An expired row is removed on the way to another write, and `take` must not return it.
    const expiresAtMs = Number(before.row[entity.expires ?? ''] ?? Number.POSITIVE_INFINITY)
    if (expiresAtMs < this.#deps.clock.now() + expiryMarginMs) return this.#fallBackToTransaction()
    await checkRemovable?.(before.row)
    return this.#commit({ entity, before })
  }

  take(entity: Table, where: Filter): Promise<Row | null> {
    return this.remove(entity, where)
  }

  async #findToWrite(entity: Table, where: Filter): Promise<VersionedRow | null> {
    if (entity.logged === false) return this.#fallBackToTransaction()
    const found = await this.#read(() => this.#deps.shared.find(entity, where))
    if (found) this.#state = 'as-locked'
    return found
  }

  /**
   * Reads are not possible once the row to write has been read. The caller may rely on the row's lock, which
   * in a real transaction keeps new rows from referring to it.
   */
  #read<T>(read: (rows: RowReader) => Promise<T>): Promise<T> {
    assert(this.#state !== 'written', 'a write of one row goes on after its commit')
    return this.#state === 'as-locked'
      ? this.#fallBackToTransaction()
      : this.#call(() => read(this.#deps.reader))
  }

  async #commit(write: RowWrite): Promise<Row> {
    assert(this.#state !== 'written', 'a write of one row has a second one')
    const row = await this.#call(() => this.#deps.commit(write))
    this.#state = 'written'
    return row
  }

  #fallBackToTransaction(): Promise<never> {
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
