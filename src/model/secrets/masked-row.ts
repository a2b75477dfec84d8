// Rows of Kong 3's entities without their secrets. A masked row keeps its form: records have their names, a
// map stays a map, and an unset field stays null.
import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json, type JsonObject, mapObject, type Row } from '../../base/json.ts'
import { RecordFaults } from '../fault.ts'
import { chooseShape } from '../model.ts'
import type { PluginTraits } from '../plugin-traits.ts'
import type { Entity, Field, Fields } from '../schema.ts'
import { mask, maskAll, maskStraySecrets, maskWithNames, namingColumns } from '../tables/masks.ts'

/** Rows that expire have one of these, which are no fields. */
const expiryNames = ['ttl', 'expires_at']

/** Says which free texts are shown. Undefined in its place shows all that are not declared as secrets. */
interface PlainTexts {
  readonly paths: readonly string[]
  /** False for custom plugins, whose maps may have keys of clients as their names. */
  readonly showsNames: boolean
}

/**
 * @param row       as it is stored, or as the model has it, but without aliases
 * @param isReader  false for a token that can write, which sees the texts that custom plugins do not declare
 *   as secrets
 */
export function maskRow(entity: Entity, row: Row, isReader = true): Row {
  const shape = chooseShape(entity, row, undefined)
  const { fields } = shape instanceof RecordFaults ? entity : shape
  const plain = plainTextsOf(entity, isReader)
  return mapObject(row, (value, name) => {
    if (expiryNames.includes(name)) return value
    if (isSecretField(entity, name))
      return plain?.showsNames === false ? maskWithNames(value) : maskAll(value)
    const declared = fields[name]
    if (entity.name === 'plugins' && name === 'config' && declared?.fields && isObject(value))
      return maskConfig(entity.traitsOf?.(row), declared.fields, value, isReader)
    const field = declared && hiding(declared, name, plain)
    // Certificates can come from a vault, and are public all the same.
    return field?.referenceable && !field.redact ? maskStraySecrets(value) : maskField(field, value)
  })
}

export function isSecretField({ fields, secrets = [] }: Entity, name: string): boolean {
  return secrets.includes(name) || fields[name]?.encrypted === true
}

/** Whether a token that can only read gets a mask in place of the whole field. */
export function isHiddenField(entity: Entity, name: string): boolean {
  const field = entity.fields[name]
  return (
    isSecretField(entity, name) || (field !== undefined && asShown(entity, name, field).redact !== undefined)
  )
}

/** Returns a field of an entity with `redact` at each text that a token that can only read must not see. */
export function asShown(entity: Entity, name: string, field: Field): Field {
  return hiding(field, name, plainTextsOf(entity, true))
}

/** @param isReader  as for `maskRow` */
export function maskConfig(
  traits: PluginTraits | undefined,
  fields: Fields,
  config: JsonObject,
  isReader = true,
): JsonObject {
  const listed = traits && (traits.plainFields ?? [])
  return maskRecord(hidingAll(fields, '', plainTexts(listed, [], isReader)), config)
}

function plainTextsOf({ plainFields }: Entity, isReader: boolean): PlainTexts | undefined {
  return plainTexts(plainFields && [...namingColumns, ...plainFields], namingColumns, isReader)
}

/** @param listed  undefined for the parts of custom plugins, of which the paths `usual` are plain */
function plainTexts(
  listed: readonly string[] | undefined,
  usual: readonly string[],
  isReader: boolean,
): PlainTexts | undefined {
  if (listed) return { paths: listed, showsNames: true }
  return isReader ? { paths: usual, showsNames: false } : undefined
}

function hidingAll(fields: Fields, prefix: string, plain: PlainTexts | undefined): Fields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => [name, hiding(field, prefix + name, plain)]),
  )
}

/**
 * Gives `redact` to all free texts that are neither among the plain paths nor declared with
 * `encrypted: false`.
 */
function hiding(field: Field, path: string, plain: PlainTexts | undefined): Field {
  if (!plain || plain.paths.includes(path) || field.encrypted === false) return field
  if (field.redact || field.abstract) return field
  const { type, fields, elements, values } = field
  // The default is in the schema, which every token can read.
  const unlessUsual = (hide: (value: Json) => Json) => (value: Json) =>
    isDeepStrictEqual(value, field.default) ? value : hide(value)
  if (type === 'map' && !plain.showsNames)
    return {
      type,
      redact: field.encrypted || field.referenceable ? maskWithNames : unlessUsual(maskWithNames),
    }
  if (fields) return { ...field, fields: hidingAll(fields, `${path}.`, plain) }
  if (elements?.fields || elements?.type === 'map')
    return { ...field, elements: hiding(elements, path, plain) }
  if (values?.fields) return { ...field, values: hiding(values, path, plain) }
  return takesFreeText(field) ? { ...field, redact: unlessUsual(maskAll) } : field
}

function takesFreeText({ type, one_of, elements, values, encrypted }: Field): boolean {
  const member = elements ?? values
  if (member) return takesFreeText(member)
  return !one_of && encrypted !== false && !['boolean', 'integer', 'number', 'foreign'].includes(type)
}

function maskRecord(fields: Fields, record: JsonObject): JsonObject {
  return mapObject(record, (value, name) =>
    maskField(Object.hasOwn(fields, name) ? fields[name] : undefined, value),
  )
}

/**
 * A field that takes references to a vault may hold a secret, and so may a field that this node does not
 * know.
 */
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
