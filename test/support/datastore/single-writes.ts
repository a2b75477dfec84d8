// Transactions that write a single row.
import type { Row } from '../../../src/base/json.ts'
import type {
  Filter,
  Store,
  StoreTransaction,
  WriteResult,
  WrittenRow,
} from '../../../src/datastore/rows/store.ts'
import type { Table } from '../../../src/model/tables/define.ts'

export type SingleWrite = WrittenRow & Pick<WriteResult, 'stamp' | 'nodes'>

export async function insertRow(
  store: Store,
  entity: Table,
  row: Row,
  actor: string | null = null,
): Promise<SingleWrite> {
  return (await single(store, actor, (rows) => rows.insert(entity, row))) as SingleWrite
}

export function updateRow(
  store: Store,
  entity: Table,
  where: Filter,
  revise: (current: Row) => Row,
): Promise<SingleWrite | null> {
  return single(store, null, (rows) => rows.update(entity, where, revise))
}

export function removeRow(
  store: Store,
  entity: Table,
  where: Filter,
  actor: string | null = null,
): Promise<SingleWrite | null> {
  return single(store, actor, (rows) => rows.remove(entity, where))
}

/** Inserts the result of `make` in place of a row. Returns null if no row matches. */
export function exchangeRow(
  store: Store,
  from: Table,
  where: Filter,
  to: Table,
  make: (taken: Row) => Row,
  actor: string | null = null,
): Promise<SingleWrite | null> {
  return single(store, actor, async (rows) => {
    const taken = await rows.take(from, where)
    if (taken) await rows.insert(to, make(taken))
  })
}

/** Returns the last written row, or null. */
async function single(
  store: Store,
  actor: string | null,
  work: (transaction: StoreTransaction) => Promise<unknown>,
): Promise<SingleWrite | null> {
  const { rows, stamp, nodes } = await store.write(actor, work)
  const written = rows.at(-1)
  return written ? { ...written, stamp, nodes } : null
}
