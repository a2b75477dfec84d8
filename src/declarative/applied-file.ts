// The datastore's record of the files that a node has applied last. A transaction that applies files replaces it, so of
// two nodes at once, one has to plan anew.
import type { Row } from '../base/json.ts'
import { RowsChanged } from '../store/errors.ts'
import type { RowReader, StoreTransaction } from '../store/store.ts'
import type { Table } from '../tables/define.ts'

export interface AppliedFile {
  readonly id: string
  readonly version: number
  /** Null before the first one. */
  readonly digest: string | null
  /** Name of the node. */
  readonly node: string | null
  /** What such files created and still have, see `Plan.created`. */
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
  /** The datastore's record when it was read. Of all rows, only those in `created` are deleted. */
  readonly before: AppliedFile
  readonly digest: string
  readonly node: string
}

/** @throws {RowsChanged} if it is not `before` any more */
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
