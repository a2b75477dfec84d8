// Deprecated names of fields. They are accepted in place of the current names, and shown next to them. Stored
// rows have only the current names.
import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json, type JsonObject, memberAt, type Row } from '../base/json.ts'
import { memoize } from '../base/memoize.ts'
import { Fault, type RecordFaults } from './fault.ts'
import type { Field, Fields } from './schema.ts'

/**
 * Moves values to the current names.
 * @param issues  collects the names that are given twice with different values
 */
export function replaceAliases(fields: Fields, input: JsonObject, issues: RecordFaults): JsonObject {
  return changeRecords(fields, input, (field, record) => {
    let moved = replaceAliases(field.fields ?? {}, record, issues)
    for (const [alias, path] of aliasesOf(field)) {
      if (!Object.hasOwn(moved, alias)) continue
      const { [alias]: aliasValue = null, ...others } = moved
      const currentValue = memberAt(others, path)
      // Clients send back both names from a response, unset ones as null. Only two different values
      // contradict each other.
      const areBothSet = aliasValue !== null && currentValue !== null && currentValue !== undefined
      if (areBothSet && !isDeepStrictEqual(aliasValue, currentValue))
        issues.set(alias, new Fault('alias', alias, aliasValue, path.join('.'), currentValue))
      moved =
        aliasValue === null && currentValue !== undefined ? others : withValueAt(others, path, aliasValue)
    }
    for (const [alias, { replace }] of Object.entries(field.shorthand_fields ?? {})) {
      if (!replace || !Object.hasOwn(moved, alias)) continue
      const { [alias]: aliasValue = null, ...others } = moved
      moved = { ...others, ...replace(aliasValue) }
    }
    return moved
  })
}

/** Adds the deprecated names to a row that is shown. */
export function showAliases(fields: Fields, row: Row): Row {
  return changeRecords(fields, row, (field, record) => ({
    ...showAliases(field.fields ?? {}, record),
    ...Object.fromEntries(aliasesOf(field).map(([alias, path]) => [alias, memberAt(record, path) ?? null])),
  }))
}

const aliasesOf = memoize(({ shorthand_fields = {} }: Field) =>
  Object.entries(shorthand_fields).flatMap(([alias, { deprecation }]) => {
    const path = deprecation?.replaced_with?.[0]?.path
    return path ? [[alias, path] as const] : []
  }),
)

/** Most entities have no records, and are returned as they are. */
function changeRecords(
  fields: Fields,
  object: JsonObject,
  change: (field: Field, record: JsonObject) => JsonObject,
): JsonObject {
  let changed = object
  for (const name in object) {
    const value = object[name]
    if (!isObject(value) || !Object.hasOwn(fields, name)) continue
    const field = fields[name] as Field
    if (field.type === 'record') changed = { ...changed, [name]: change(field, value) }
  }
  return changed
}

function withValueAt(object: JsonObject, [name = '', ...rest]: readonly string[], value: Json): JsonObject {
  const inner = object[name]
  return {
    ...object,
    [name]: rest.length === 0 ? value : withValueAt(isObject(inner) ? inner : {}, rest, value),
  }
}
