import type { JsonObject, Row } from '../../base/json.ts'
import type { Table } from '../../model/tables/define.ts'

/** Returns the attributes in the order of the field table, without unset ones. */
export function toReply(entity: Pick<Table, 'fields'>, row: Row): JsonObject {
  const shown = Object.keys(entity.fields).filter((name) => row[name] != null)
  return Object.fromEntries(shown.map((name) => [name, row[name] as NonNullable<Row[string]>]))
}
