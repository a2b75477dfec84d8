// Translates Kong's own schema language to JSON Schema 2020-12. It is a list of fields such as
// `[{"name": {"type": "string", "required": true}}]`, and unknown fields are invalid.
// See https://developer.konghq.com/plugins/request-validator/
import { describeError } from '../../../base/errors.ts'
import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import { regexOf } from '../../../model/regex/lua-pattern.ts'
import { UnsupportedSchema } from '../../kit/validation/schema/errors.ts'
import { childPointer } from '../../kit/validation/schema/json-pointer.ts'

type Translate = (value: Json, field: JsonObject, pointer: string) => Json

const jsonTypes: Readonly<Record<string, JsonObject>> = {
  string: { type: 'string' },
  number: { type: 'number' },
  integer: { type: 'integer' },
  boolean: { type: 'boolean' },
  array: { type: 'array' },
  set: { type: 'array' },
  map: { type: 'object' },
  record: { type: 'object' },
}

const uuidPattern = '^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$'

const rules: Readonly<Record<string, Translate>> = {
  fields: (fields, _, pointer) => recordOf(fields, pointer),
  elements: (field, _, pointer) => ({ items: schemaOf(field, pointer) }),
  keys: (field, _, pointer) => ({ propertyNames: schemaOf(field, pointer) }),
  values: (field, _, pointer) => ({ additionalProperties: schemaOf(field, pointer) }),
  between: (bounds) => ({ minimum: listOf(bounds)[0] ?? null, maximum: listOf(bounds)[1] ?? null }),
  gt: (bound) => ({ exclusiveMinimum: bound }),
  eq: (value) => ({ const: value }),
  ne: (value) => ({ not: { const: value } }),
  one_of: (values) => ({ enum: values }),
  not_one_of: (values) => ({ not: { enum: values } }),
  contains: (value) => ({ contains: { const: value } }),
  len_min: (length, { type }) => ({ [`min${sizeOf(type)}`]: length }),
  len_max: (length, { type }) => ({ [`max${sizeOf(type)}`]: length }),
  len_eq: (length, { type }) => ({ [`min${sizeOf(type)}`]: length, [`max${sizeOf(type)}`]: length }),
  starts_with: (start) => matching(`^${String(start).replace(/[!-/:-@[-`{-~]/g, '%$&')}`),
  match: (pattern) => matching(pattern),
  not_match: (pattern) => ({ not: matching(pattern) }),
  match_all: (entries) => ({ allOf: patternsOf(entries) }),
  match_none: (entries) => ({ not: { anyOf: patternsOf(entries) } }),
  match_any: (rule) => ({ anyOf: listOf(isObject(rule) ? rule.patterns : rule).map(matching) }),
  uuid: (isSet) => (isSet ? { pattern: uuidPattern } : {}),
  timestamp: (isSet) => (isSet ? { exclusiveMinimum: 0 } : {}),
  mutually_exclusive_subsets: (subsets) => ({
    anyOf: listOf(subsets).map((subset) => ({ items: { enum: subset } })),
  }),
}

const annotations = ['type', 'required', 'default', 'description', 'err']

/** @throws {UnsupportedSchema} */
export function translateKongSchema(fields: Json): Json {
  if (Array.isArray(fields)) return { type: 'object', ...recordOf(fields, '#') }
  if (isObject(fields) && Object.keys(fields).length === 0) return {}
  throw new UnsupportedSchema('#', 'expected a list of fields; for a JSON Schema, set version to its draft')
}

function recordOf(fields: Json, pointer: string): JsonObject {
  const properties: [string, Json][] = []
  const required: string[] = []
  for (const [index, entry] of listOf(fields).entries()) {
    if (!isObject(entry)) throw new UnsupportedSchema(childPointer(pointer, index), 'must be an object')
    for (const [name, field] of Object.entries(entry)) {
      const schema = schemaOf(field, childPointer(pointer, index, name))
      const { required: isRequired, default: fallback } = field as JsonObject
      properties.push([name, isRequired ? schema : { ...schema, nullable: true }])
      if (isRequired && fallback === undefined) required.push(name)
    }
  }
  return { properties: Object.fromEntries(properties), required, additionalProperties: false }
}

function schemaOf(field: Json, pointer: string): JsonObject {
  if (!isObject(field) || !Object.hasOwn(jsonTypes, String(field.type)))
    throw new UnsupportedSchema(pointer, `type must be one of ${Object.keys(jsonTypes).join(', ')}`)
  // Kong rejects empty strings by default.
  const complete = field.type === 'string' ? { len_min: 1, ...field } : field
  const allOf = Object.entries(complete)
    .filter(([name]) => !annotations.includes(name))
    .map(([name, value]) => translateRule(name, value, field, childPointer(pointer, name)))
  return { ...jsonTypes[String(field.type)], ...(allOf.length > 0 && { allOf }) }
}

function translateRule(name: string, value: Json, field: JsonObject, pointer: string): Json {
  try {
    if (!Object.hasOwn(rules, name)) throw new Error('is not supported')
    return (rules[name] as Translate)(value, field, pointer)
  } catch (error) {
    throw error instanceof UnsupportedSchema ? error : new UnsupportedSchema(pointer, describeError(error))
  }
}

function sizeOf(type: Json | undefined): string {
  return type === 'string' ? 'Length' : type === 'map' || type === 'record' ? 'Properties' : 'Items'
}

function patternsOf(entries: Json): Json[] {
  return listOf(entries).map((entry) => matching(isObject(entry) ? entry.pattern : entry))
}

/** In a Lua pattern, `.` matches line breaks too. `regexOf` writes a literal dot as an escape. */
function matching(pattern: Json | undefined): Json {
  if (typeof pattern !== 'string') throw new Error('a pattern must be a string')
  return { pattern: regexOf(pattern).replaceAll('.', String.raw`[\s\S]`) }
}

function listOf(value: Json | undefined): readonly Json[] {
  if (!Array.isArray(value)) throw new Error('must be an array')
  return value
}
