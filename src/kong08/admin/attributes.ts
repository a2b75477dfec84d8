// Nests the parameters of a write. Whether a repeated form field adds to a list or overrides a value depends on its type.
import type { SentParameters } from '../../admin/server/body.ts'
import { type Parameter, parseName } from '../../admin/server/form.ts'
import { nest } from '../../admin/server/parameters.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import type { TableField, TableFields } from '../../tables/define.ts'

/** @param fields  tell which attributes are lists */
export function nestAttributes({ query, form, json }: SentParameters, fields: TableFields): JsonObject {
  return nest([...joinLists(query, fields), ...joinLists(form, fields)], json)
}

/** Turns `a=1&a=2` into `a=1,2` if `a` is a list. Of other attributes, the last value stays. */
function joinLists(parameters: readonly Parameter[], fields: TableFields): Parameter[] {
  const values = new Map<string, Json>()
  for (const [name, value] of parameters) {
    const earlier = values.get(name)
    const isJoined = typeof earlier === 'string' && typeof value === 'string' && isList(name, fields)
    values.set(name, isJoined ? `${earlier},${value}` : value)
  }
  return [...values]
}

function isList(name: string, fields: TableFields): boolean {
  let field: TableField | undefined = { type: 'table', fields }
  for (const segment of parseName(name)) {
    // A table with free keys has the same fields under each of them.
    field = field?.each ? { type: 'table', fields: field.each } : field?.fields?.[segment.name]
  }
  return field?.type === 'array'
}
