// Former names of fields: accepted in place of the present ones, and shown beside them. Rows have the present
// ones alone.
import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json, type JsonObject, memberAt, type Row } from '../base/json.ts'
import { memoize } from '../base/memoize.ts'
import { Fault, type RecordFaults } from './fault.ts'
import type { Field, Fields } from './schema.ts'

/**
 * Moves values to the present names.
 * @param faults  told of names that are given twice with different values
 */
export function replaceAliases(fields: Fields, input: JsonObject, faults: RecordFaults): JsonObject {
  return changeRecords(fields, input, (field, record) => {
    let moved = replaceAliases(field.fields ?? {}, record, faults)
    for (const [alias, path] of aliasesOf(field)) {
      if (!Object.hasOwn(moved, alias)) continue
      const { [alias]: former = null, ...others } = moved
      const present = memberAt(others, path)
      // Clients send back both names of a reply, unset ones as null. Only two different values contradict
      // each other.
      const areBothSet = former !== null && present !== null && present !== undefined
      if (areBothSet && !isDeepStrictEqual(former, present))
        faults.set(alias, new Fault('alias', alias, former, path.join('.'), present))
      moved = former === null && present !== undefined ? others : withValueAt(others, path, former)
    }
    for (const [alias, { replace }] of Object.entries(field.shorthand_fields ?? {})) {
      if (!replace || !Object.hasOwn(moved, alias)) continue
      const { [alias]: former = null, ...others } = moved
      moved = { ...others, ...replace(former) }
    }
    return moved
  })
}

/** Adds the former names to a row that is shown. */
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
