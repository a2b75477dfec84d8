// Rows of Kong 3's entities without their secrets. A masked row keeps its form: records and maps have their names, and an
// unset field stays null.
import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json, type JsonObject, mapObject, type Row } from '../base/json.ts'
import { mask, maskAll, maskStraySecrets } from '../tables/masks.ts'
import { RecordFaults } from './fault.ts'
import { chooseShape } from './model.ts'
import { plainFields } from './plain-fields.ts'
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
    if (entity.name === 'plugins' && name === 'config' && field?.fields && isObject(value))
      return maskConfig(String(row.name), field.fields, value)
    return field?.referenceable ? maskStraySecrets(value) : maskField(field, value)
  })
}

export function isSecretField({ fields, secrets = [] }: Entity, name: string): boolean {
  return secrets.includes(name) || fields[name]?.encrypted === true
}

/** A custom plugin has no list of plain fields, so only the secrets that it declares are masked. */
export function maskConfig(plugin: string, fields: Fields, config: JsonObject): JsonObject {
  const plain = plainFields.get(plugin)
  return maskRecord(plain ? hidingTexts(fields, plain, '') : fields, config)
}

/** Gives `redact` to all free texts that are not among the `plain` paths. */
function hidingTexts(fields: Fields, plain: readonly string[], prefix: string): Fields {
  const hiding = (field: Field, path: string): Field => {
    if (field.redact || plain.includes(path)) return field
    if (field.fields) return { ...field, fields: hidingTexts(field.fields, plain, `${path}.`) }
    if (field.elements?.fields) return { ...field, elements: hiding(field.elements, path) }
    if (field.values?.fields) return { ...field, values: hiding(field.values, path) }
    // The default is in the manual.
    const redact = (value: Json) => (isDeepStrictEqual(value, field.default) ? value : maskAll(value))
    return takesFreeText(field) ? { ...field, redact } : field
  }
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => [name, hiding(field, prefix + name)]),
  )
}

function takesFreeText({ type, one_of, elements, values }: Field): boolean {
  const member = elements ?? values
  if (member) return takesFreeText(member)
  return !one_of && !['boolean', 'integer', 'number'].includes(type)
}

function maskRecord(fields: Fields, record: JsonObject): JsonObject {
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
