// The datastore's record of the files that a node applied last. The transaction that applies files also
// replaces the record, so if two nodes apply at once, one fails and has to plan again.
import type { Row } from '../../base/json.ts'
import { RowsChanged } from '../../datastore/rows/errors.ts'
import type { RowReader, StoreTransaction } from '../../datastore/rows/store.ts'
import type { Table } from '../../model/tables/define.ts'

/** The author recorded in the change log for changes made by files that a node applies. */
export const fileActor = 'start --apply'

export interface AppliedFile {
  readonly id: string
  readonly version: number
  /** Null until files are applied for the first time. */
  readonly digest: string | null
  /** The name of the node that applied the files. */
  readonly node: string | null
  /** The rows that applied files have created and still declare, as in `Plan.created`. */
  readonly created: readonly string[]
}

const table: Table = {
  name: 'applied_file',
  logged: false,
  fields: {
    id: { type: 'id' },
    version: { type: 'number' },
    digest: { type: 'string' },
    node: { type: 'string' },
    created: { type: 'array' },
  },
  lookups: [],
}

export async function readAppliedFile(rows: RowReader): Promise<AppliedFile> {
  return (await rows.read(table, {})) as Row & AppliedFile
}

/** The files of `start --apply`, as a node is about to apply them. */
export interface FilesToApply {
  /** The record as it was read before planning. The apply may delete only the rows in its `created`. */
  readonly before: AppliedFile
  readonly digest: string
  readonly node: string
}

/** @throws {RowsChanged} if another transaction has replaced the record since `before` was read */
export async function replaceAppliedFile(
  rows: StoreTransaction,
  { before, digest, node }: FilesToApply,
  created: readonly string[],
): Promise<void> {
  await rows.update(table, { id: before.id }, ({ version }) => {
    if (version !== before.version) throw new RowsChanged(null)
    return { version: before.version + 1, digest, node, created }
  })
}
