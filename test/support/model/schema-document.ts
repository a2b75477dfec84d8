// Converts a schema document back into a field table, for plugins whose configuration is not yet declared as
// a table.
import type { Json, JsonObject } from '../../../src/base/json.ts'
import { LuaPattern } from '../../../src/model/regex/lua-pattern.ts'
import type { Shape } from '../../../src/model/schema.ts'

const patterns = ['pattern', 'match']

export function readSchemaDocument(document: JsonObject): Shape {
  return read(document) as Shape
}

function read(value: Json, name = ''): unknown {
  if (name === 'default') return value
  if (patterns.includes(name)) return new LuaPattern(value as string)
  if (name === 'patterns') return (value as string[]).map((pattern) => new LuaPattern(pattern))
  if (Array.isArray(value)) {
    const members = value.map((element) => read(element))
    return name === 'fields' || name === 'shorthand_fields' ? Object.assign({}, ...members) : members
  }
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([member, inner]) => [member, read(inner, member)]))
}
