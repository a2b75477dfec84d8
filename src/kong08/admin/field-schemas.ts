// Converts field tables to JSON Schema, for rows in responses and for request bodies.

import type { JsonSchema } from '../../admin/server/admin-operation.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import type { FieldType, TableField, TableFields } from '../../model/tables/define.ts'
import { uuidPattern } from '../../model/tables/uuid.ts'
import type { Shape } from '../../model/tables/validate.ts'

/** `create` needs a complete row, `change` some attributes. */
export type Purpose = 'create' | 'change'

const types: { readonly [Type in FieldType]: JsonSchema } = {
  string: { type: 'string' },
  number: { type: 'number' },
  boolean: { type: 'boolean' },
  array: { type: 'array', items: { type: 'string' } },
  table: { type: 'object' },
  url: { type: 'string', format: 'uri' },
  id: { type: 'string', pattern: uuidPattern.source },
  timestamp: { type: 'integer' },
}

/** Describes type and allowed values, without notes and nested fields. */
export function valueSchema({ type, enum: values, pattern }: TableField): JsonSchema {
  const rules = { ...(values && { enum: [...values] }), ...(pattern && { pattern: pattern.source }) }
  return type === 'array'
    ? { ...types.array, items: { ...types.string, ...rules } }
    : { ...types[type], ...rules }
}

/**
 * Describes a row in responses. Nested attributes are all optional: a stored row can be older than its field
 * table.
 * @param expires  name of the expiry attribute, which is absent in rows that never expire
 */
export function rowSchema(fields: TableFields, expires?: string): JsonSchema {
  const isAlwaysThere = ({ readOnly, required, default: value }: TableField, name: string) =>
    name !== expires &&
    (readOnly === true || required === true || (value !== undefined && typeof value !== 'function'))
  return tableSchema(fields, responseSchema, isAlwaysThere)
}

function responseSchema(field: TableField): JsonSchema {
  const inside = (fields: TableFields) => tableSchema(fields, responseSchema, () => false)
  return {
    ...valueSchema(field),
    ...(field.fields && inside(field.fields)),
    ...(field.each && { additionalProperties: inside(field.each) }),
    ...annotations(field),
  }
}

/**
 * Describes a JSON body. The API also accepts strings for numbers and booleans, which the schema leaves out.
 * @param pathAttributes  attributes that the path sets, so that a body need not contain them
 */
export function bodySchema(
  shape: Shape,
  purpose: Purpose,
  pathAttributes: readonly string[] = [],
): JsonSchema {
  const { fields, atLeastOneOf = [] } = shape
  const table = inputTable(fields, purpose, pathAttributes)
  if (purpose === 'change') return { ...table, minProperties: 1 }
  if (atLeastOneOf.length === 0) return table
  return { ...table, anyOf: atLeastOneOf.map((name) => ({ required: [name] })) }
}

function inputTable(
  fields: TableFields,
  purpose: Purpose,
  pathAttributes: readonly string[] = [],
): JsonSchema {
  const isRequired = (field: TableField, name: string) =>
    purpose === 'create' && isNeeded(field) && !pathAttributes.includes(name)
  const schema = tableSchema(fields, (field) => inputSchema(field, purpose), isRequired)
  return { ...schema, additionalProperties: false }
}

/**
 * True for a required field without a default. A table is needed if a field in it is, or if its defaults
 * alone are invalid.
 */
function isNeeded({ required, readOnly, default: value, fields, example }: TableField): boolean {
  if (readOnly) return false
  if (fields) return example !== undefined || Object.values(fields).some(isNeeded)
  return required === true && value === undefined
}

function inputSchema(field: TableField, purpose: Purpose): JsonSchema {
  const { fields, each, example, whole } = field
  const schema: JsonSchema = {
    ...valueSchema(field),
    ...(whole && { multipleOf: 1 }),
    ...(fields && inputTable(fields, purpose)),
    ...(each && { additionalProperties: inputTable(each, 'create') }),
    ...annotations(field),
    ...(example !== undefined && { examples: [example] }),
  }
  return isNeeded(field) ? notBlank(schema) : orNull(schema)
}

/** An empty string counts as absent. */
function notBlank(schema: JsonSchema): JsonSchema {
  return schema.type === 'string' ? { ...schema, minLength: 1 } : schema
}

/** Null counts as absent. */
function orNull(schema: JsonSchema): JsonSchema {
  const values = schema.enum as readonly Json[] | undefined
  return { ...schema, type: [schema.type as string, 'null'], ...(values && { enum: [...values, null] }) }
}

function annotations({ help, secret, default: value }: TableField): JsonSchema {
  return {
    ...(help !== undefined && { description: help }),
    ...(value !== undefined && typeof value !== 'function' && { default: value }),
    ...(secret && { format: 'password' }),
  }
}

function tableSchema(
  fields: TableFields,
  schemaOf: (field: TableField) => JsonSchema,
  isRequired: (field: TableField, name: string) => boolean,
): JsonSchema {
  const entries = Object.entries(fields)
  const required = entries.filter(([name, field]) => isRequired(field, name)).map(([name]) => name)
  return {
    type: 'object',
    ...(required.length > 0 && { required }),
    properties: Object.fromEntries(entries.map(([name, field]) => [name, schemaOf(field)])),
  }
}

/**
 * Flattens a body schema for forms: `config.minute`, and `config.limits.<any name>.minute` where names are
 * free. Lists are comma-separated text, and there is no null.
 */
export function formSchema(body: JsonSchema): JsonSchema {
  const flat = flatten(body)
  return {
    ...body,
    ...(flat.required.length > 0 && { required: flat.required }),
    properties: Object.fromEntries(flat.properties),
    ...(flat.patterns.length > 0 && { patternProperties: Object.fromEntries(flat.patterns) }),
  }
}

interface FlatSchema {
  readonly properties: readonly (readonly [string, JsonSchema])[]
  readonly patterns: readonly (readonly [string, JsonSchema])[]
  readonly required: readonly string[]
}

function flatten({ properties, required = [] }: JsonObject, prefix = ''): FlatSchema {
  const parts = Object.entries(properties as Record<string, JsonSchema>).map(([name, schema]): FlatSchema => {
    const path = prefix + name
    const isRequired = (required as readonly string[]).includes(name)
    if (schema.properties) {
      const inner = flatten(schema, `${path}.`)
      return { ...inner, required: isRequired ? inner.required : [] }
    }
    const freeSchema = schema.additionalProperties as JsonSchema | undefined
    if (freeSchema) return { properties: [], patterns: freePatterns(path, freeSchema), required: [] }
    return { properties: [[path, toFormField(schema)]], patterns: [], required: isRequired ? [path] : [] }
  })
  return {
    properties: parts.flatMap((part) => part.properties),
    patterns: parts.flatMap((part) => part.patterns),
    required: parts.flatMap((part) => part.required),
  }
}

function freePatterns(path: string, { properties }: JsonSchema): [string, JsonSchema][] {
  const literal = (text: string) => text.replaceAll('.', '\\.')
  return Object.entries(properties as Record<string, JsonSchema>).map(([name, schema]) => [
    `^${literal(path)}\\.[^.]+\\.${literal(name)}$`,
    toFormField(schema),
  ])
}

function toFormField({ type, items, default: value, enum: values, ...rest }: JsonSchema): JsonSchema {
  const [only] = [type].flat() as string[]
  if (only === 'array')
    return { ...rest, type: 'string', ...(value !== undefined && { default: String(value) }) }
  return {
    type: only as string,
    ...rest,
    ...(value !== undefined && { default: value }),
    ...(values !== undefined && { enum: (values as readonly Json[]).filter((word) => word !== null) }),
  }
}
