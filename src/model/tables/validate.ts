// Validates input by an entity's field table. Each attribute passes default, coercion, enum, pattern, nested
// attributes,
// `required` and its own check, in this order; unknown attributes and rules over several follow. All errors
// are reported at once.

import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json, type JsonObject, type Row } from '../../base/json.ts'
import type { Random } from '../../base/random.ts'
import { coerce, toTable } from './coerce.ts'
import type { Table, TableField, TableFields } from './define.ts'
import { ValidationError, type ValidationIssues } from './errors.ts'
import { isMask, maskNotAllowedMessage } from './masks.ts'
import { isMeantAsReference, referenceNotAllowedMessage } from './reference-text.ts'
import { trimList, trimTexts } from './trimming.ts'
import { notUuid } from './uuid.ts'

export type Shape = Pick<Table, 'fields' | 'check' | 'atLeastOneOf'>

/**
 * create   a new row; missing attributes get their defaults
 * patch    changes attributes of `current`: tables with fixed keys are merged, lists and maps replaced
 * replace  a complete row, like create, but with `id`, and `created_at` if the entity requires it
 */
export type WriteMode =
  | { readonly mode: 'create' }
  | { readonly mode: 'patch'; readonly current: Row }
  | { readonly mode: 'replace'; readonly current?: Row }

/**
 * Returns a row with all columns, null if unset. It has `id` if given or stored, `created_at` only if stored.
 * Null and empty strings count as missing: the attribute gets its default, is unset, or is reported as
 * required.
 *
 * @param input  parsed JSON, or a form as nested strings; not modified
 * @throws {ValidationError} with all errors, by dotted path
 */
export function validate(shape: Shape, input: JsonObject, writeMode: WriteMode, random: Random): Row {
  const current = 'current' in writeMode ? writeMode.current : undefined
  const given = trimTexts(shape.fields, input)
  const values = writeMode.mode === 'patch' ? merged(shape.fields, writeMode.current, given) : given
  const scope: Scope = { path: '', values, stored: current, random, errors: new Map() }

  const row: { [column: string]: Json } = {}
  for (const [name, field] of Object.entries(shape.fields)) {
    const untouched = writeMode.mode === 'patch' && !Object.hasOwn(given, name)
    const needed = field.required === true && (!field.readOnly || writeMode.mode === 'replace')
    const before = ownProperty(current, name) ?? null
    const after = untouched ? before : (checkField(name, field, needed, scope) ?? null)
    const fixed = field.immutable && current && !hasError(scope, name)
    if (fixed && after !== before) report(scope, name, `${name} cannot be updated`)
    const wasUnset = field.lasting && before !== null && after === null && !hasError(scope, name)
    if (wasUnset) report(scope, name, `${name} is required`)
    if (!field.readOnly) row[name] = after
    else if (current) row[name] = before
    else if (name === 'id' && after !== null) row[name] = after
  }
  reportUnknown(shape.fields, given, scope)
  checkCrossFieldRules(shape, row, writeMode.mode === 'patch' ? given : row, scope)

  if (scope.errors.size > 0) throw new ValidationError(toIssues(scope.errors))
  return row
}

/** Position in the input, with the errors found so far. */
interface Scope {
  /** Ends with a dot, except at the top, where it is empty. */
  readonly path: string
  /** Sibling attributes, which defaults can use. */
  readonly values: JsonObject
  /** Stored siblings; undefined for a new row. */
  readonly stored: JsonObject | undefined
  readonly random: Random
  readonly errors: Map<string, string[]>
}

function checkField(name: string, field: TableField, needed: boolean, scope: Scope): Json | undefined {
  const { values, random } = scope
  let value: Json | undefined = presentValue(field, ownProperty(values, name))
  value ??= typeof field.default === 'function' ? field.default({ values, random }) : field.default
  value ??= hasInnerDefaults(field) ? {} : undefined
  if (value == null) {
    if (needed) report(scope, name, `${name} is required`)
    return undefined
  }
  const typed = coerce(field.type, value)
  if (typed === undefined) {
    report(scope, name, field.type === 'id' ? notUuid(value) : `${name} is not a ${field.type}`)
    return undefined
  }
  if (isGrandfathered(name, field, typed, scope)) return typed
  const clean = Array.isArray(typed) ? trimList(field, typed as readonly string[]) : typed
  reportNotAllowed(name, field, clean, scope)
  const withNested = checkNested(name, field, clean, scope)
  return hasError(scope, name) ? undefined : runFieldCheck(name, field, withNested, scope)
}

/**
 * Accepts a stored value that fails the checks, as earlier versions checked less: it must not block changes
 * of other attributes.
 */
function isGrandfathered(name: string, field: TableField, value: Json, { stored, ...scope }: Scope): boolean {
  if (!stored || field.fields || field.each || !isDeepStrictEqual(value, ownProperty(stored, name)))
    return false
  const errors: Scope['errors'] = new Map()
  checkField(name, field, false, { ...scope, values: stored, stored: undefined, errors })
  return errors.size > 0
}

/** Forms send an empty string for missing values. */
function presentValue(field: TableField, value: Json | undefined): Json | undefined {
  const text = field.type === 'string' || field.type === 'url' || field.type === 'id'
  return value === null || (text && value === '') ? undefined : value
}

/** A missing table is validated if its attributes have defaults or are required. */
function hasInnerDefaults({ fields }: TableField): boolean {
  return Object.values(fields ?? {}).some((inner) => inner.default !== undefined || inner.required === true)
}

function reportNotAllowed(name: string, field: TableField, value: Json, scope: Scope): void {
  for (const text of field.enum ? [value].flat() : []) {
    if (field.enum?.includes(text as string)) continue
    const allowed = field.enum?.map((word) => `"${word}"`).join(', ')
    report(scope, name, `"${text}" is not allowed. Allowed values are: ${allowed}`)
  }
  if (field.secret && isMask(value)) report(scope, name, `${name} ${maskNotAllowedMessage}`)
  else if (field.secret && isMeantAsReference(value))
    report(scope, name, `${name} ${referenceNotAllowedMessage}`)
  if (field.whole && !Number.isInteger(value))
    report(scope, name, `${name} must be a whole number, got ${value}`)
  if (field.pattern && !new RegExp(field.pattern).test(String(value))) {
    report(scope, name, `${name} has an invalid value`)
  }
}

function checkNested(name: string, field: TableField, value: Json, scope: Scope): Json {
  if (!isObject(value)) return value
  const inner = within(scope, name)
  if (field.fields) return checkTable(field.fields, value, inner)
  if (!field.each) return value
  const each = field.each
  const entries = Object.entries(value).map(([key, entry]): [string, Json] => {
    const table = toTable(entry)
    if (table === undefined) report(inner, key, `${key} is not a table`)
    return [key, checkTable(each, table ?? {}, within(inner, key))]
  })
  return Object.fromEntries(entries)
}

function within(scope: Scope, name: string): Scope {
  return { ...scope, path: `${scope.path}${name}.`, stored: toTable(ownProperty(scope.stored, name)) }
}

function checkTable(fields: TableFields, input: JsonObject, outer: Scope): JsonObject {
  const scope = { ...outer, values: trimTexts(fields, input) }
  const entries: [string, Json][] = []
  for (const [name, field] of Object.entries(fields)) {
    const value = checkField(name, field, field.required === true, scope)
    if (value != null) entries.push([name, value])
  }
  reportUnknown(fields, input, scope)
  return Object.fromEntries(entries)
}

function runFieldCheck(name: string, field: TableField, value: Json, scope: Scope): Json | undefined {
  const result = field.check?.(value, scope.values)
  if (result === undefined) return value
  if ('value' in result) return result.value
  report(scope, name, result.error)
  return undefined
}

function reportUnknown(fields: TableFields, input: JsonObject, scope: Scope): void {
  for (const name of Object.keys(input)) {
    if (!Object.hasOwn(fields, name)) report(scope, name, `${name} is an unknown field`)
  }
}

/**
 * Checks the rules over several attributes. If a patch contains some of the affected attributes, only those
 * are reported: the one that it has cleared, not the ones that were missing before.
 */
function checkCrossFieldRules(shape: Shape, row: Row, named: JsonObject, scope: Scope): void {
  const violations = Object.entries({ ...noneOf(shape, row), ...shape.check?.(row) })
  if (violations.some(([name]) => hasError(scope, name))) return
  const inInput = violations.filter(([name]) => Object.hasOwn(named, name))
  for (const [name, text] of inInput.length > 0 ? inInput : violations) report(scope, name, text)
}

function noneOf({ atLeastOneOf = [] }: Shape, row: Row): Readonly<Record<string, string>> {
  if (atLeastOneOf.length === 0 || atLeastOneOf.some((name) => row[name])) return {}
  const text = `At least ${atLeastOneOf.map((name) => `a '${name}'`).join(' or ')} must be specified`
  return Object.fromEntries(atLeastOneOf.map((name) => [name, text]))
}

function report(scope: Scope, name: string, text: string): void {
  const path = scope.path + name
  const messages = scope.errors.get(path) ?? []
  scope.errors.set(path, messages.includes(text) ? messages : [...messages, text])
}

function hasError(scope: Scope, name: string): boolean {
  const path = scope.path + name
  return scope.errors.keys().some((errorPath) => errorPath === path || errorPath.startsWith(`${path}.`))
}

/** `Object.fromEntries` is safe for an attribute called `__proto__`. */
function toIssues(errors: ReadonlyMap<string, string[]>): ValidationIssues {
  const entries = errors
    .entries()
    .map(([path, messages]) => [path, messages.length === 1 ? messages[0] : messages])
  return Object.fromEntries(entries)
}

/** Merges tables with fixed keys recursively. */
function merged(fields: TableFields, current: Row, given: JsonObject): JsonObject {
  const kept = Object.keys(fields)
    .filter((name) => !Object.hasOwn(given, name) && Object.hasOwn(current, name))
    .map((name): [string, Json] => [name, current[name] as Json])
  const changed = Object.entries(given).map(([name, value]): [string, Json] => {
    const inner = ownProperty(fields, name)?.fields
    const [before, after] = [ownProperty(current, name), toTable(value)]
    return [name, inner && isObject(before) && after ? merged(inner, before, after) : value]
  })
  return Object.fromEntries([...kept, ...changed])
}

/** Ignores inherited properties. */
function ownProperty<T>(object: { readonly [name: string]: T } | undefined, name: string): T | undefined {
  return object && Object.hasOwn(object, name) ? object[name] : undefined
}
