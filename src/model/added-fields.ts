// Keeps stored rows compatible with older nodes. A node rejects changes to a row in which a record, such as a
// plugin's `config`, has a field that its version lacks, even with the value null. So a field that was added
// to a released record is stored only while it differs from its default.
import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json, type JsonObject, mapObject, type Row } from '../base/json.ts'
import { memoize } from '../base/memoize.ts'
import { defaultOf } from './row.ts'
import type { Field, Fields } from './schema.ts'

/** Returns the value of an added field in a stored row that lacks it. */
export function absentValueOf(field: Field): Json {
  return field.absentValue ?? defaultOf(field)
}

/** Returns the row as it is stored. */
export function withoutAddedDefaults(fields: Fields, row: Row): Row {
  const added = addedFields(fields)
  if (added.length === 0) return row
  const isDefault = (name: string) => isDeepStrictEqual(row[name], absentValueOf(fields[name] as Field))
  return mapObject(row, (value, name) => {
    const field = added.find(([other]) => other === name)?.[1]
    if (!field) return value
    if (field.isAdded && isDefault(name)) return undefined
    return changeRecords(field, value, withoutAddedDefaults)
  })
}

/**
 * Returns a stored row as responses show it: with each field of its schema, which tools compare with their
 * files.
 */
export function withAddedDefaults(fields: Fields, row: Row): Row {
  const added = addedFields(fields)
  if (added.length === 0) return row
  const defaults = added.flatMap(([name, field]) => (field.isAdded ? [[name, absentValueOf(field)]] : []))
  const complete = { ...Object.fromEntries(defaults), ...row }
  for (const [name, field] of added)
    if (row[name] !== undefined) complete[name] = changeRecords(field, row[name], withAddedDefaults)
  return complete
}

/** The fields that are added, or that contain such a field. */
const addedFields = memoize((fields: Fields): readonly (readonly [name: string, field: Field])[] =>
  Object.entries(fields).filter(([, field]) => hasAdded(field)),
)

function hasAdded({ isAdded, fields, elements, values }: Field): boolean {
  const inner = elements ?? values
  return isAdded ?? (inner ? hasAdded(inner) : fields !== undefined && addedFields(fields).length > 0)
}

/** Changes a record, or each record in a list or a map. */
function changeRecords(
  { fields, elements, values }: Field,
  value: Json,
  change: (fields: Fields, record: JsonObject) => JsonObject,
): Json {
  if (elements && Array.isArray(value)) return value.map((one) => changeRecords(elements, one, change))
  if (!isObject(value)) return value
  if (values) return mapObject(value, (one) => changeRecords(values, one, change))
  return fields ? change(fields, value) : value
}
