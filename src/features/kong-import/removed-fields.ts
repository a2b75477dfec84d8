// Kong drops the fields that a schema no longer has when it reads a row (`process_auto_fields` in
// kong/db/schema/init.lua), so they stay in its tables unseen.
import { isObject, type Json, type JsonObject, mapObject } from '../../base/json.ts'
import type { Warning } from '../../model/checks/warnings.ts'
import type { ReducedInput } from '../../model/edition-defaults.ts'
import type { Field, Shape } from '../../model/schema.ts'

const message = "not imported; the plugin's schema.lua does not define this field"

/**
 * Drops the unknown fields in the `config` of a Lua plugin, whose schema both gateways read. An unknown field
 * of a built-in plugin may be a restriction of another edition of Kong, so it must stop the import.
 */
export function withoutRemovedFields(shape: Shape, { input, warnings: earlier }: ReducedInput): ReducedInput {
  const warnings = [...earlier]
  const reduce = (field: Field | undefined, value: Json, path: Warning['path']): Json => {
    if (!field) return value
    if (Array.isArray(value)) return value.map((element, i) => reduce(field.elements, element, [...path, i]))
    return isObject(value) ? reduceMembers(field, value, path) : value
  }
  const reduceMembers = (
    { fields, shorthand_fields, values }: Field,
    record: JsonObject,
    path: Warning['path'],
  ) =>
    mapObject(record, (value, name) => {
      if (!fields || fields[name] || shorthand_fields?.[name])
        return reduce(fields?.[name] ?? values, value, [...path, name])
      warnings.push({ path: [...path, name], message })
      return undefined
    })
  return {
    input: { ...input, config: reduce(shape.fields.config, input.config ?? {}, ['config']) },
    warnings,
  }
}
