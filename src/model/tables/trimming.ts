// Trims white space and empty list elements from input. Secrets are kept byte for byte: passwords may start
// and end with spaces (RFC 7617, 2), and HMAC keys are any bytes (RFC 2104).
import { isObject, type Json, type JsonObject } from '../../base/json.ts'
import { cleanList } from '../../base/list.ts'
import type { TableField, TableFields } from './define.ts'

/** A string of only whitespace becomes empty, even if it is a secret. */
export function trimText({ type, secret }: Pick<TableField, 'type' | 'secret'>, text: string): string {
  const trimmed = text.trim()
  return type === 'string' && secret === true && trimmed !== '' ? text : trimmed
}

/** Trims unknown attributes, too. */
export function trimTexts(fields: TableFields, values: JsonObject): JsonObject {
  const entries = Object.entries(values).map(([name, value]): [string, Json] => {
    const field = Object.hasOwn(fields, name) ? (fields[name] as TableField) : ({ type: 'string' } as const)
    return [name, typeof value === 'string' ? trimText(field, value) : value]
  })
  return Object.fromEntries(entries)
}

/** Removes empty elements, unless the list is secret. */
export function trimList({ secret }: Pick<TableField, 'secret'>, list: readonly string[]): readonly string[] {
  return secret === true ? list : cleanList(list)
}

/**
 * Returns a stored table as plugins expect it: without unset fields, and with trimmed lists, also in nested
 * tables.
 */
export function trimTable(fields: TableFields, table: JsonObject): JsonObject {
  const trimmed = Object.entries(table).flatMap(([name, value]): [string, Json][] => {
    const field = Object.hasOwn(fields, name) ? fields[name] : undefined
    if (!field) return [[name, value]]
    return value === null ? [] : [[name, trimListsIn(field, value)]]
  })
  return Object.fromEntries(trimmed)
}

function trimListsIn(field: TableField, value: Json): Json {
  if (field.fields && isObject(value)) return trimTable(field.fields, value)
  const isList =
    field.type === 'array' && Array.isArray(value) && value.every((one) => typeof one === 'string')
  return isList ? trimList(field, value) : value
}
