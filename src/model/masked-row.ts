// Rows of Kong 3's entities without their secrets. A masked row keeps its form: records and maps have their names, and an
// unset field stays null.
import { isObject, type Json, type JsonObject, mapObject, type Row } from '../base/json.ts'
import { mask, maskAll, maskStraySecrets } from '../tables/masks.ts'
import { RecordFaults } from './fault.ts'
import { chooseShape } from './model.ts'
import type { Entity, Field, Fields } from './schema.ts'

/** Rows that expire have one of these, which are no fields. */
const expiryNames = ['ttl', 'expires_at']

/** @param row  as it is stored, or as the model has it, but without aliases */
export function maskRow(entity: Entity, row: Row): Row {
  const shape = chooseShape(entity, row, undefined)
  const { fields } = shape instanceof RecordFaults ? entity : shape
  return mapObject(row, (value, name) => {
    if (expiryNames.includes(name)) return value
    if (isSecretField(entity, name)) return maskAll(value)
    // Certificates can come from a vault, and are public all the same.
    const field = fields[name]
    return field?.referenceable ? maskStraySecrets(value) : maskField(field, value)
  })
}

export function isSecretField({ fields, secrets = [] }: Entity, name: string): boolean {
  return secrets.includes(name) || fields[name]?.encrypted === true
}

export function maskRecord(fields: Fields, record: JsonObject): JsonObject {
  return mapObject(record, (value, name) =>
    maskField(Object.hasOwn(fields, name) ? fields[name] : undefined, value),
  )
}

/** A field that takes references to a vault may hold a secret, and so may a field that this node does not know. */
export function maskField(field: Field | undefined, value: Json): Json {
  if (value === null) return null
  if (!field || field.encrypted || field.referenceable) return maskAll(value)
  const { redact, type, fields = {}, values, elements } = field
  if (redact) return redact(value)
  if (type === 'record') return isObject(value) ? maskRecord(fields, value) : mask
  if (values && isObject(value)) return mapObject(value, (inner) => maskField(values, inner))
  if (elements && Array.isArray(value)) return value.map((element) => maskField(elements, element))
  return maskStraySecrets(value)
}
