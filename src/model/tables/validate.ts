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
import { isMask, takesNoMask } from './masks.ts'
import { isMeantAsReference, takesNoReference } from './reference-text.ts'
import { trimList, trimTexts } from './trimming.ts'
import { notUuid } from './uuid.ts'

export type Shape = Pick<Table, 'fields' | 'check' | 'atLeastOneOf'>

/**
 * create   a new row; missing attributes get their defaults
 * patch    changes attributes of `current`: tables with fixed keys are merged, lists and maps replaced
 * replace  a whole row, like create, but with `id`, and `created_at` if the entity requires it
 */
export type WriteMode =
  | { readonly mode: 'create' }
  | { readonly mode: 'patch'; readonly current: Row }
  | { readonly mode: 'replace'; readonly current?: Row }

/**
 * Returns a row with all columns, null if unset. It has `id` if given or stored, `created_at` only if stored.
 * Null and blank text count as missing: the attribute gets its default, is unset, or is reported as required.
 *
 * @param input  parsed JSON, or a form as nested text; not modified
 * @throws {ValidationError} with all errors, by dotted path
 */
export function validate(shape: Shape, input: JsonObject, task: WriteMode, random: Random): Row {
  const current = 'current' in task ? task.current : undefined
  const given = trimTexts(shape.fields, input)
  const values = task.mode === 'patch' ? merged(shape.fields, task.current, given) : given
  const scope: Scope = { path: '', values, stored: current, random, faults: new Map() }

  const row: { [column: string]: Json } = {}
  for (const [name, field] of Object.entries(shape.fields)) {
    const untouched = task.mode === 'patch' && !Object.hasOwn(given, name)
    const needed = field.required === true && (!field.readOnly || task.mode === 'replace')
    const before = own(current, name) ?? null
    const after = untouched ? before : (checkField(name, field, needed, scope) ?? null)
    const fixed = field.immutable && current && !isFaulty(scope, name)
    if (fixed && after !== before) report(scope, name, `${name} cannot be updated`)
    const lost = field.lasting && before !== null && after === null && !isFaulty(scope, name)
    if (lost) report(scope, name, `${name} is required`)
    if (!field.readOnly) row[name] = after
    else if (current) row[name] = before
    else if (name === 'id' && after !== null) row[name] = after
  }
  reportUnknown(shape.fields, given, scope)
  reportRule(shape, row, task.mode === 'patch' ? given : row, scope)

  if (scope.faults.size > 0) throw new ValidationError(asFaults(scope.faults))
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
  readonly faults: Map<string, string[]>
}

function checkField(name: string, field: TableField, needed: boolean, scope: Scope): Json | undefined {
  const { values, random } = scope
  let value: Json | undefined = given(field, own(values, name))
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
  if (isKept(name, field, typed, scope)) return typed
  const clean = Array.isArray(typed) ? trimList(field, typed as readonly string[]) : typed
  reportNotAllowed(name, field, clean, scope)
  const whole = checkNested(name, field, clean, scope)
  return isFaulty(scope, name) ? undefined : checkOwn(name, field, whole, scope)
}

/**
 * Accepts a stored value that fails the checks, as earlier versions checked less: it must not block changes
 * of other attributes.
 */
function isKept(name: string, field: TableField, value: Json, { stored, ...scope }: Scope): boolean {
  if (!stored || field.fields || field.each || !isDeepStrictEqual(value, own(stored, name))) return false
  const faults: Scope['faults'] = new Map()
  checkField(name, field, false, { ...scope, values: stored, stored: undefined, faults })
  return faults.size > 0
}

/** Forms send blank text for missing values. */
function given(field: TableField, value: Json | undefined): Json | undefined {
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
  if (field.secret && isMask(value)) report(scope, name, `${name} ${takesNoMask}`)
  else if (field.secret && isMeantAsReference(value)) report(scope, name, `${name} ${takesNoReference}`)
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
  return { ...scope, path: `${scope.path}${name}.`, stored: toTable(own(scope.stored, name)) }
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

function checkOwn(name: string, field: TableField, value: Json, scope: Scope): Json | undefined {
  const verdict = field.check?.(value, scope.values)
  if (verdict === undefined) return value
  if ('value' in verdict) return verdict.value
  report(scope, name, verdict.error)
  return undefined
}

function reportUnknown(fields: TableFields, input: JsonObject, scope: Scope): void {
  for (const name of Object.keys(input)) {
    if (!Object.hasOwn(fields, name)) report(scope, name, `${name} is an unknown field`)
  }
}

/**
 * Reports only attributes that a patch contains, if there are any: the blanked one, not the ones missing
 * before.
 */
function reportRule(shape: Shape, row: Row, named: JsonObject, scope: Scope): void {
  const broken = Object.entries({ ...noneOf(shape, row), ...shape.check?.(row) })
  if (broken.some(([name]) => isFaulty(scope, name))) return
  const told = broken.filter(([name]) => Object.hasOwn(named, name))
  for (const [name, text] of told.length > 0 ? told : broken) report(scope, name, text)
}

function noneOf({ atLeastOneOf = [] }: Shape, row: Row): Readonly<Record<string, string>> {
  if (atLeastOneOf.length === 0 || atLeastOneOf.some((name) => row[name])) return {}
  const text = `At least ${atLeastOneOf.map((name) => `a '${name}'`).join(' or ')} must be specified`
  return Object.fromEntries(atLeastOneOf.map((name) => [name, text]))
}

function report(scope: Scope, name: string, text: string): void {
  const path = scope.path + name
  const texts = scope.faults.get(path) ?? []
  scope.faults.set(path, texts.includes(text) ? texts : [...texts, text])
}

function isFaulty(scope: Scope, name: string): boolean {
  const path = scope.path + name
  return scope.faults.keys().some((faulty) => faulty === path || faulty.startsWith(`${path}.`))
}

/** `Object.fromEntries` is safe for an attribute called `__proto__`. */
function asFaults(faults: ReadonlyMap<string, string[]>): ValidationIssues {
  const entries = faults.entries().map(([path, texts]) => [path, texts.length === 1 ? texts[0] : texts])
  return Object.fromEntries(entries)
}

/** Merges tables with fixed keys recursively. */
function merged(fields: TableFields, current: Row, given: JsonObject): JsonObject {
  const kept = Object.keys(fields)
    .filter((name) => !Object.hasOwn(given, name) && Object.hasOwn(current, name))
    .map((name): [string, Json] => [name, current[name] as Json])
  const changed = Object.entries(given).map(([name, value]): [string, Json] => {
    const inner = own(fields, name)?.fields
    const [before, after] = [own(current, name), toTable(value)]
    return [name, inner && isObject(before) && after ? merged(inner, before, after) : value]
  })
  return Object.fromEntries([...kept, ...changed])
}

/** Ignores inherited properties. */
function own<T>(object: { readonly [name: string]: T } | undefined, name: string): T | undefined {
  return object && Object.hasOwn(object, name) ? object[name] : undefined
}
