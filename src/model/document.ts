// Schema documents, as served by `/schemas`, generated from the field tables. Clients read types and defaults
// from them.
import type { Json, JsonObject } from '../base/json.ts'
import { Fault } from './fault.ts'
import { LuaPattern } from './regex/lua-pattern.ts'
import type { Field, Fields, Shape } from './schema.ts'

export function schemaDocument({ fields, entity_checks = [] }: Shape): JsonObject {
  return { fields: printFields(fields), entity_checks: print(entity_checks) ?? [] }
}

function printFields(fields: Fields): Json {
  return Object.entries(fields)
    .filter(([, { isInternal }]) => !isInternal)
    .map(([name, field]) => ({ [name]: print(withoutAuto(field)) ?? null }))
}

/** @returns  undefined for values that documents omit: functions, and a field's custom validation issues */
function print(value: unknown): Json | undefined {
  if (typeof value === 'function' || value instanceof Fault) return undefined
  if (value instanceof LuaPattern) return value.source
  if (Array.isArray(value)) return value.map((element) => print(element) ?? null)
  if (typeof value !== 'object' || value === null) return value as Json
  const members = Object.entries(value).flatMap(([name, member]) => {
    const printed = printMember(name, member)
    return printed === undefined ? [] : [[name, printed] as const]
  })
  return Object.fromEntries(members)
}

/** Kong's documents have an example where a default is generated for each row. */
function withoutAuto(field: Field): Field {
  if (field.default === undefined) return field
  const { auto: _, ...others } = field
  return others
}

const internalAttributes = [
  'isShownIfSet',
  'isAdded',
  'hasNewDefault',
  'absentValue',
  'isWithoutEffect',
  'mayHoldKey',
  'embeds',
]

function printMember(name: string, member: unknown): Json | undefined {
  if (internalAttributes.includes(name)) return undefined
  // A default may have a member called `fields`.
  if (name === 'default') return member as Json
  return name === 'fields' || name === 'shorthand_fields' ? printFields(member as Fields) : print(member)
}
