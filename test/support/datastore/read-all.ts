import type { Row } from '../../../src/base/json.ts'
import type { Stamped } from '../../../src/base/stamp.ts'
import type { StampedReader } from '../../../src/datastore/rows/store.ts'
import type { Table } from '../../../src/model/tables/define.ts'

/** Returns all rows that `scan` reads. */
export async function readAll(store: StampedReader, entity: Table): Promise<Stamped<readonly Row[]>> {
  const all: Row[] = []
  const { stamp } = await store.scan([entity], (_, rows) => all.push(...rows))
  return { value: all, stamp }
}
