// Masks the secret parts of values for events, explanations and tokens that can only read.
import { isObject, type Json, type JsonObject, mapObject } from '../../base/json.ts'
import type { TableField, TableFields } from './define.ts'

/** Independent of the length of the secret. */
export const mask = '******'

/**
 * These columns identify or name a row in every table, including a custom plugin's, unless it declares
 * them as secret.
 */
export const namingColumns: readonly string[] = ['id', 'name', 'username', 'custom_id', 'group', 'tags']

/** Differs for each row. Exports contain it, so its form must stay. */
export function maskOfRow(id: string): string {
  return `${mask}{vault://${id}}`
}

/** Returns true for the plain mask, and for a mask that carries the id of a row. */
export function isMask(value: Json | undefined): boolean {
  return typeof value === 'string' && /^\*{6}(?:\{vault:\/\/[\da-f-]{36}\})?$/.test(value)
}

/** The rest of an error message that begins with the name of a secret field. */
export const maskNotAllowedMessage = `cannot be ${mask}, which is the mask for a hidden secret: provide the secret itself`

/** Masks each value that is set, and keeps an object's keys. */
export function maskAll(value: Json): Json {
  if (isObject(value)) return mapObject(value, maskAll)
  if (Array.isArray(value)) return value.map(maskAll)
  return value === null ? null : mask
}

/** Masks as `maskAll` does, but also an object's keys, which can be clients' API keys. */
export function maskWithNames(value: Json): Json {
  if (Array.isArray(value)) return value.map(maskWithNames)
  if (isObject(value)) return Object.keys(value).length > 0 ? { [mask]: mask } : {}
  return maskAll(value)
}

/**
 * Masks the secrets that are recognizable by their format, in a field that is not meant for secrets: a
 * private key, and the login of a URL.
 */
export function maskStraySecrets(value: Json): Json {
  if (isObject(value)) return mapObject(value, maskStraySecrets)
  if (Array.isArray(value)) return value.map(maskStraySecrets)
  if (typeof value !== 'string') return value
  return value.includes('PRIVATE KEY-----') ? mask : value.replace(/:\/\/[^/?#\s]*@/g, `://${mask}@`)
}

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

export function holdsSecret(field: TableField | undefined): boolean {
  return Boolean(field?.secret || field?.seal || field?.redact)
}

function maskValue({ secret, seal, redact, fields, each }: TableField, value: Json): Json {
  if (secret || seal) return mask
  if (redact) return redact(value)
  if (!fields && !each) return maskStraySecrets(value)
  // The value does not fit its field table, so it may hold anything.
  if (!isObject(value)) return mask
  if (fields) return maskTable(fields, value)
  const entries = Object.entries(value)
  return Object.fromEntries(
    entries.map(([key, inner]) => [key, isObject(inner) ? maskTable(each as TableFields, inner) : mask]),
  )
}
