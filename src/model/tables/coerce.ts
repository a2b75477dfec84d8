// Converts input to field types: forms send only strings, and lists as `a,b`.

import { isUrl } from '../../base/http/url.ts'
import { isObject, type Json } from '../../base/json.ts'
import { splitList } from '../../base/list.ts'
import type { FieldType } from './define.ts'
import { isUuid } from './uuid.ts'

/**
 * Returns the value converted to `type`, or undefined if that is impossible. Strings come trimmed.
 *
 * number, timestamp  accept numeric text; never NaN or infinite, which JSON can't represent
 * boolean            accepts `true` and `false` as text, in any case
 * array              accepts text, split at commas, and `{}`, which Kong 0.8 writes for an empty list
 * table              accepts `[]`, which several languages write for an empty object
 */
export function coerce(type: FieldType, value: Json): Json | undefined {
  return coercions[type](value)
}

export const coercions: { readonly [Type in FieldType]: (value: Json) => Json | undefined } = {
  string: (value) => (typeof value === 'string' ? value : undefined),
  number: toNumber,
  timestamp: toNumber,
  boolean: toBoolean,
  array: toList,
  table: (value) => toTable(value),
  url: (value) => (typeof value === 'string' && isUrl(value) ? value : undefined),
  id: (value) => (isUuid(value) ? value : undefined),
}

/** Returns undefined if the value is not an object. */
export function toTable(value: Json | undefined): { [key: string]: Json } | undefined {
  if (Array.isArray(value) && value.length === 0) return {}
  return isObject(value) ? value : undefined
}

function toNumber(value: Json): number | undefined {
  const decimal = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i
  const number = typeof value === 'string' && decimal.test(value) ? Number(value) : value
  return typeof number === 'number' && Number.isFinite(number) ? number : undefined
}

function toBoolean(value: Json): boolean | undefined {
  if (typeof value === 'boolean') return value
  if (typeof value !== 'string' || !/^(?:true|false)$/i.test(value)) return undefined
  return value.toLowerCase() === 'true'
}

/** List elements are strings; numbers and booleans are converted. */
function toList(value: Json): string[] | undefined {
  if (typeof value === 'string') return splitList(value)
  if (isObject(value)) return Object.keys(value).length === 0 ? [] : undefined
  if (!Array.isArray(value)) return undefined
  const plain = value.every((element) => element !== null && typeof element !== 'object')
  return plain ? value.map(String) : undefined
}
