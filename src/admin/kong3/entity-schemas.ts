// OpenAPI schemas of Kong 3's entities, by the names that routes refer to: `services`, `services-list`,
// `services-body`.

import type { Entity, Field, Fields, FieldType } from '../../model/schema.ts'
import { type JsonSchema, objectOf, schemaRef, text } from '../server/admin-operation.ts'

const types: Readonly<Record<FieldType, string>> = {
  string: 'string',
  integer: 'integer',
  number: 'number',
  boolean: 'boolean',
  array: 'array',
  set: 'array',
  map: 'object',
  record: 'object',
  foreign: 'object',
}

export function entitySchemas(entities: Iterable<Entity>): Readonly<Record<string, JsonSchema>> {
  const schemas = [...entities].map(({ name, description, fields }) => {
    const list = { data: { type: 'array', items: schemaRef(name) }, next: { type: ['string', 'null'] } }
    return {
      [name]: { ...recordSchema(fields), description },
      [`${name}-list`]: objectOf(list, { offset: text }),
      [`${name}-body`]: objectOf({}, fieldSchemas(fields)),
    }
  })
  return Object.assign({}, ...schemas)
}

/** Rows have all fields, unset ones as null. */
function recordSchema(fields: Fields): JsonSchema {
  return objectOf(fieldSchemas(fields))
}

function fieldSchemas(fields: Fields): Readonly<Record<string, JsonSchema>> {
  return Object.fromEntries(Object.entries(fields).map(([name, field]) => [name, fieldSchema(field)]))
}

function fieldSchema({
  type,
  description,
  required,
  one_of,
  between,
  elements,
  values,
  fields,
  reference,
}: Field): JsonSchema {
  return {
    ...(fields && recordSchema(fields)),
    ...(reference !== undefined && objectOf({ id: text })),
    type: required ? types[type] : [types[type], 'null'],
    ...(description !== undefined && { description }),
    ...(one_of && { enum: required ? one_of : [...one_of, null] }),
    ...(between && { minimum: between[0], maximum: between[1] }),
    ...(elements && { items: fieldSchema(elements) }),
    ...(values && { additionalProperties: fieldSchema(values) }),
  }
}
