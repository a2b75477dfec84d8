// The interface through which plugins write rows. It is like their `Writer`, but takes entity names, so that
// calls can be sent from other threads and nodes.
import type { Row } from '../../base/json.ts'
import type { Filter } from './store.ts'

export interface RowWriter {
  read(entity: string, where: Filter): Promise<Row | null>
  update(entity: string, where: Filter, values: Row, options?: { readonly waits: boolean }): Promise<boolean>
  insert(entity: string, values: Row): Promise<Row>
  exchange(from: string, where: Filter, to: string, values: Row): Promise<Row | null>
  remove(entity: string, where: Filter): Promise<boolean>
}
