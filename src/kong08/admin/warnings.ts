// Finds the values of a written row that are valid, but will not do what their author intends.
import { isObject, type Row } from '../../base/json.ts'
import type { TableFields } from '../../model/tables/define.ts'

/** Returns lines such as `config.host: expected …`. */
export function findWarnings(fields: TableFields, row: Row, prefix = ''): string[] {
  return Object.entries(fields).flatMap(([name, field]) => {
    const value = row[name]
    if (value == null) return []
    const path = prefix + name
    const message = field.warn?.(value, row)
    const inner = field.fields && isObject(value) ? findWarnings(field.fields, value, `${path}.`) : []
    return message === undefined ? inner : [`${path}: ${message}`, ...inner]
  })
}
