// Converts the table that a plugin's schema.lua returns to a model `Shape`, which provides validation,
// defaults, the schema document and the form in the admin UI.
import { isObject, type Json } from '../../../base/json.ts'
import type { Alias, Field, Fields, FieldType, Shape } from '../../../model/schema.ts'
import {
  type AttributeReaders,
  constraintReaders,
  customErrorOf,
  readAttributes,
  runValidator,
  sameNameReaders,
} from './schema-attributes.ts'
import { readEntityChecks } from './schema-checks.ts'
import { SchemaValue } from './schema-value.ts'

/** The attributes that each field type requires. */
const requiredAttributesByType: Readonly<Record<FieldType, readonly string[]>> = {
  string: [],
  integer: [],
  number: [],
  boolean: [],
  foreign: [],
  array: ['elements'],
  set: ['elements'],
  map: ['keys', 'values'],
  record: ['fields'],
}

/** A schema can narrow these fields of a plugin's row, and add no others. */
const rowFields = ['config', 'consumer', 'route', 'service', 'protocols']

/** @throws {TypeError} with the path of a part that is invalid or not supported */
export function readSchema(schema: SchemaValue): Shape {
  const { fields = {}, entity_checks = [] } = readAttributes<Shape>(schema, {
    name: () => ({}),
    fields: (value) => ({ fields: readFields(value, '') }),
    entity_checks: (value) => ({ entity_checks: readEntityChecks(value) }),
  })
  const other = Object.keys(fields).find((name) => !rowFields.includes(name))
  if (other !== undefined) throw schema.at(other).error(`is not one of the fields ${rowFields.join(', ')}`)
  if (fields.config?.type !== 'record') throw schema.at('config').error('must be a field of type record')
  return { fields, entity_checks }
}

const fieldReaders: AttributeReaders<Field> = {
  ...constraintReaders,
  ...sameNameReaders('type description reference', (value) => value.string()),
  ...sameNameReaders('auto referenceable encrypted', (value) => value.boolean()),
  ...sameNameReaders('elements keys values', (value) => readField(value)),
  // These attributes have no effect on a configuration in Kong either (kong/db/schema/init.lua).
  ...sameNameReaders('unique immutable examples deprecation', () => undefined),
  default: (value, field) => ({ default: defaultOf(value, field.at('type').string()) }),
  fields: (value, field) => ({ fields: readFields(value, `${field.path}.`) }),
  entity_checks: (value) => ({ entity_checks: readEntityChecks(value) }),
  shorthand_fields: (value, field) => ({ shorthand_fields: readFields(value, `${field.path}.`, readAlias) }),
  custom_validator(value, field) {
    const validate = value.function()
    const { fault: customError } = customErrorOf(field.at('err'))
    return {
      check(input: Json) {
        const error = runValidator(validate, input, `failed validating: ${String(input)}`)
        return error && (customError ?? error)
      },
    }
  },
}

/** Kong lists fields as tables with one entry each, to keep their order. */
function readFields(list: SchemaValue, prefix: string, read = readField): Fields {
  const entries = list.list().flatMap((entry) => entry.entries())
  return Object.fromEntries(
    entries.map(([name, { value }]) => [name, read(new SchemaValue(value, prefix + name))]),
  )
}

function readField(field: SchemaValue, readers = fieldReaders): Field {
  const type = field.at('type').string() as FieldType
  if (!Object.hasOwn(requiredAttributesByType, type))
    throw field.error(`has the type ${type}, which is not supported`)
  const missing = requiredAttributesByType[type].find((part) => !field.at(part).isSet)
  if (missing !== undefined) throw field.error(`requires ${missing}`)
  return { type, ...(type === 'record' && { required: true }), ...readAttributes(field, readers) }
}

function readAlias(alias: SchemaValue): Alias {
  const convert = alias.at('func').function()
  const replace = (value: Json) => {
    const [fields] = convert(value)
    return isObject(fields) ? fields : {}
  }
  const field: Alias = {
    ...readField(alias, { ...fieldReaders, ...sameNameReaders('func translate_backwards', () => undefined) }),
    replace,
  }
  return field
}

/** Lua writes an empty list and an empty map alike. */
function defaultOf(value: SchemaValue, type: string): Json {
  const isList = (type === 'array' || type === 'set') && value.value !== null
  return isList ? value.list().map((element) => element.json()) : value.json()
}
