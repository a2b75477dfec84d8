// A node refuses to change a plugin whose stored `config` has a field that the node does not know, even with
// the value null. So a field that was added to a released plugin is stored only while it differs from its
// default.
import { isObject, type Json, mapObject, type Row } from '../base/json.ts'
import { memoize } from '../base/memoize.ts'
import type { Fields } from './schema.ts'

/** Returns the row as it is stored. */
export function withoutAddedDefaults(fields: Fields, row: Row): Row {
  const defaults = addedDefaults(fields)
  if (defaults.size === 0 || !isObject(row.config)) return row
  const wasRequired = (name: string) => fields.config?.fields?.[name]?.wasRequired
  const { config: given } = row
  // A node takes a `config` that both lacks one of its fields and has an unknown one for that of a custom
  // plugin with the same name, and responds with 503 (`isForNamesake`).
  const hasNewField = [...defaults].some(([name, usual]) => !wasRequired(name) && given[name] !== usual)
  const config = mapObject(given, (value, name) =>
    value === defaults.get(name) && !(hasNewField && wasRequired(name)) ? undefined : value,
  )
  return { ...row, config }
}

/**
 * Returns a stored row as replies show it: with each field of its schema, which tools compare with their
 * files.
 */
export function withAddedDefaults(fields: Fields, row: Row): Row {
  const defaults = addedDefaults(fields)
  if (defaults.size === 0 || !isObject(row.config)) return row
  return { ...row, config: { ...Object.fromEntries(defaults), ...row.config } }
}

const addedDefaults = memoize(({ config }: Fields): ReadonlyMap<string, Json> => {
  const added = Object.entries(config?.fields ?? {}).filter(([, { isAdded }]) => isAdded)
  return new Map(added.map(([name, field]) => [name, field.default ?? null]))
})
