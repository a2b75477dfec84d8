// Decides the type of unquoted YAML scalars. String fields keep the spelling: `username: 0123`,
// `tags: [1.10, on]`.
import { isObject, type Json, type JsonObject, mapObject } from '../../../base/json.ts'
import type { Field, Fields } from '../../../model/schema.ts'
import { type Member, membersOf } from '../yaml/source-locations.ts'

/**
 * Converts scalars to the types of their fields: string fields get the source text, and number fields also
 * accept the less common YAML 1.1 number formats.
 * @param source  the map that the values of `given` were read from
 */
export function coerceScalars(fields: Fields, given: JsonObject, source: Member): JsonObject {
  return coerceMembers(given, source, (name) => fields[name])
}

function coerceMembers(
  given: JsonObject,
  source: Member | undefined,
  fieldOf: (name: string) => Field | undefined,
): JsonObject {
  const members = membersOf(source)
  return mapObject(given, (value, name) => coerceValue(fieldOf(name), value, members.get(name)))
}

function coerceValue(field: Field | undefined, value: Json, member: Member | undefined): Json {
  if (field?.type === 'string')
    return typeof value === 'string' || value === null ? value : (member?.written ?? value)
  if ((field?.type === 'integer' || field?.type === 'number') && typeof value === 'string' && member?.isPlain)
    return parseYaml11Number(value) ?? value
  // A value that has been replaced, such as a converted list of paths, has no source locations.
  const source = member?.value === value ? member : undefined
  if (Array.isArray(value) && field?.elements)
    return value.map((element, at) => coerceValue(field.elements, element, membersOf(source).get(at)))
  const { values, fields, shorthand_fields } = field ?? {}
  if (!isObject(value) || !(values ?? fields)) return value
  return coerceMembers(value, source, (name) => values ?? fields?.[name] ?? shorthand_fields?.[name])
}

/**
 * Parses YAML 1.1 numbers such as `.5`, `60_000` and `0x10`. Only number fields do so: elsewhere these are
 * mostly ids.
 */
function parseYaml11Number(text: string): number | undefined {
  if (!/^[-+]?(?:0x[\da-f_]+|0b[01_]+|[1-9][\d_]*(?:\.[\d_]*)?|\.\d+(?:e[-+]?\d+)?)$/i.test(text))
    return undefined
  const size = Number(text.replace(/^[-+]|_/g, ''))
  if (!Number.isFinite(size)) return undefined
  return text.startsWith('-') ? -size : size
}

const keywords: ReadonlyMap<string, Json> = new Map<string, Json>([
  ...['', '~', 'null'].map((word) => [word, null] as const),
  ...['true', 'yes', 'on'].map((word) => [word, true] as const),
  ...['false', 'no', 'off'].map((word) => [word, false] as const),
])

/**
 * Reads an unquoted scalar as Kong does (lyaml/implicit.lua), except that numbers such as `010` and `12:30`
 * remain strings, and that words such as `true` count in any mix of cases.
 */
export function parsePlain(text: string): Json {
  const word = text.length > 5 ? undefined : keywords.get(text.toLowerCase())
  if (word !== undefined) return word
  const isNumber = /^[-+]?(?:0|[1-9]\d*)(?:\.\d*)?(?:e[-+]?\d+)?$/i.test(text)
  return isNumber && Number.isFinite(Number(text)) ? Number(text) : text
}
