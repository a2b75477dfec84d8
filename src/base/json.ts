// Types of JSON data.
import { withPlainNames } from './json-strings.ts'

export type Json = null | boolean | number | string | readonly Json[] | { readonly [key: string]: Json }

/** Immutable, because caches share it. */
export type JsonObject = { readonly [key: string]: Json }

/**
 * A table row as Postgres' `to_jsonb` prints it, with null for unset columns. Events and lookups both use
 * this form.
 */
export type Row = JsonObject

/** True for an object, false for null and arrays. */
export function isObject(value: unknown): value is { [key: string]: Json } {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

/**
 * Returns an object with the results of `change`; members for which it returns undefined are left out. Large
 * files call it for each entity, so it avoids allocating entry arrays.
 */
export function mapObject(
  object: JsonObject,
  change: (value: Json, name: string) => Json | undefined,
): JsonObject {
  const mapped: Record<string, Json> = {}
  for (const name in object) {
    const value = change(object[name] as Json, name)
    if (value !== undefined) setMember(mapped, name, value)
  }
  return mapped
}

/** Returns `value` with each of its strings changed, at any depth. */
export function mapStrings(value: Json, change: (text: string) => string): Json {
  if (typeof value === 'string') return change(value)
  if (isObject(value)) return mapObject(value, (member) => mapStrings(member, change))
  return Array.isArray(value) ? value.map((element) => mapStrings(element, change)) : value
}

/** Returns the total length of the strings in `value`, at any depth, without the names of members. */
export function textLengthOf(value: Json | undefined): number {
  if (typeof value === 'string') return value.length
  let length = 0
  if (typeof value === 'object' && value !== null)
    for (const part of Object.values(value)) length += textLengthOf(part)
  return length
}

/** Returns the strings of `value`, at any depth. */
export function stringsIn(value: Json | undefined): string[] {
  if (typeof value === 'string') return [value]
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(stringsIn) : []
}

/**
 * Returns an object with these members, all null, as a template for rows. V8 turns an object into a hash
 * table if more than 12 properties are added one by one. Copies of a template stay compact, and are several
 * times faster to read and to copy.
 */
export function blankObject(names: readonly string[]): JsonObject {
  return Object.fromEntries(names.map((name) => [name, null]))
}

/** Like an assignment, but `__proto__` becomes a member, too. */
export function setMember(object: Record<string, Json>, name: string, value: Json): void {
  if (name !== '__proto__') object[name] = value
  else Object.defineProperty(object, name, { value, enumerable: true, writable: true, configurable: true })
}

export function isEmptyList(value: Json | undefined): boolean {
  return Array.isArray(value) && value.length === 0
}

/** Follows the names through nested objects. Returns undefined where one is missing or only inherited. */
export function memberAt(value: Json | undefined, path: readonly string[]): Json | undefined {
  return path.reduce(
    (inner, name) => (isObject(inner) && Object.hasOwn(inner, name) ? inner[name] : undefined),
    value,
  )
}

/**
 * Returns undefined for a string that is not valid JSON. The parser's error is dropped, as it can quote a
 * secret.
 */
export function tryParseJson(text: string): Json | undefined {
  try {
    return JSON.parse(withPlainNames(text))
  } catch {
    return undefined
  }
}

/** Returns undefined for a string that is not a JSON object. */
export function tryParseObject(text: string): JsonObject | undefined {
  const value = tryParseJson(text)
  return isObject(value) ? value : undefined
}
