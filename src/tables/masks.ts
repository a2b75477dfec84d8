// Masks the secret parts of values for events and explanations.
import { isObject, type Json, type JsonObject } from '../base/json.ts'
import type { TableField, TableFields } from './define.ts'

/** Independent of the length of the secret. */
export const mask = '******'

/** Masks user info and query. */
export function maskUrl(url: Json): Json {
  return String(url)
    .replace(/^([^:/]+:\/\/)[^/?#]*@/, `$1${mask}@`)
    .replace(/\?.*$/s, `?${mask}`)
}

/** Masks the values of a `name:value` list. */
export function maskValues(list: Json): Json {
  if (!Array.isArray(list)) return mask
  return list.map((pair) => String(pair).replace(/^([^:]*:)?.*$/s, `$1${mask}`))
}

/** Lists set attributes in the order of `fields`, then unknown ones, masked. */
export function maskTable(fields: TableFields, row: JsonObject): JsonObject {
  const known = Object.keys(fields).filter((name) => row[name] != null)
  const unknown = Object.keys(row).filter((name) => !Object.hasOwn(fields, name))
  return Object.fromEntries([
    ...known.map((name) => [name, maskValue(fields[name] as TableField, row[name] as Json)] as const),
    ...unknown.map((name) => [name, mask] as const),
  ])
}

function maskValue({ secret, seal, redact, fields, each }: TableField, value: Json): Json {
  if (secret || seal) return mask
  if (redact) return redact(value)
  if (!fields && !each) return value
  // The value does not fit its field table, so it may hold anything.
  if (!isObject(value)) return mask
  if (fields) return maskTable(fields, value)
  const entries = Object.entries(value)
  return Object.fromEntries(
    entries.map(([key, inner]) => [key, isObject(inner) ? maskTable(each as TableFields, inner) : mask]),
  )
}
