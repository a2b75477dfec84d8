// Keeps stored plugins compatible with older nodes. A node rejects changes to a plugin whose stored `config`
// has a field that its version lacks, even with the value null. So a field that was added to a released
// plugin is stored only while it differs from its default.
import { isObject, type Json, mapObject, type Row } from '../base/json.ts'
import { memoize } from '../base/memoize.ts'
import type { Fields } from './schema.ts'

/** Returns the row as it is stored. */
export function withoutAddedDefaults(fields: Fields, row: Row): Row {
  const defaults = addedDefaults(fields)
  if (defaults.size === 0 || !isObject(row.config)) return row
  const wasRequired = (name: string) => fields.config?.fields?.[name]?.wasRequired
  const { config: given } = row
  // If a `config` both lacks a field and has an unknown one, a node treats it as the configuration of a
  // custom plugin with the same name, and responds with 503 (`isForNamesake`).
  const hasNewField = [...defaults].some(
    ([name, defaultValue]) => !wasRequired(name) && given[name] !== defaultValue,
  )
  const config = mapObject(given, (value, name) =>
    value === defaults.get(name) && !(hasNewField && wasRequired(name)) ? undefined : value,
  )
  return { ...row, config }
}

/**
 * Returns a stored row as responses show it: with each field of its schema, which tools compare with their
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
