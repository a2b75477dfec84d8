// Rows of Kong 3's entities without their secrets. A masked row keeps its form: records have their names, a
// map stays a map, and an unset field stays null.
import { isDeepStrictEqual } from 'node:util'
import { isObject, type Json, type JsonObject, mapObject, type Row } from '../../base/json.ts'
import { RecordFaults } from '../fault.ts'
import { chooseShape } from '../model.ts'
import type { PluginTraits } from '../plugin-traits.ts'
import type { Entity, Field, Fields } from '../schema.ts'
import { mask, maskAll, maskStraySecrets, maskWithNames, namingColumns } from '../tables/masks.ts'

/** Rows that expire have one of these, which are not declared fields. */
const expiryNames = ['ttl', 'expires_at']

/**
 * Defines which free-form strings are shown unmasked. Where it is undefined, all strings are shown that are
 * not declared as secrets.
 */
interface UnmaskedStrings {
  readonly paths: readonly string[]
  /** False for custom plugins, whose maps may have clients' API keys as their keys. */
  readonly showsNames: boolean
}

/**
 * @param row       as it is stored, or as the model has it, but without aliases
 * @param isReader  false for a token that can write, which sees the strings that custom plugins do not
 *   declare as secrets
 */
export function maskRow(entity: Entity, row: Row, isReader = true): Row {
  const shape = chooseShape(entity, row, undefined)
  const { fields } = shape instanceof RecordFaults ? entity : shape
  const plain = unmaskedStringsOf(entity, isReader)
  return mapObject(row, (value, name) => {
    if (expiryNames.includes(name)) return value
    if (isSecretField(entity, name))
      return plain?.showsNames === false ? maskWithNames(value) : maskAll(value)
    const declared = fields[name]
    if (entity.name === 'plugins' && name === 'config' && declared?.fields && isObject(value))
      return maskConfig(entity.traitsOf?.(row), declared.fields, value, isReader)
    const field = declared && withRedaction(declared, name, plain)
    // Certificates can come from a vault, and are still public.
    return field?.referenceable && !field.redact ? maskStraySecrets(value) : maskField(field, value)
  })
}

export function isSecretField({ fields, secrets = [] }: Entity, name: string): boolean {
  return secrets.includes(name) || fields[name]?.encrypted === true
}

/** Whether a token that can only read gets a mask instead of the entire field. */
export function isHiddenField(entity: Entity, name: string): boolean {
  const field = entity.fields[name]
  return (
    isSecretField(entity, name) || (field !== undefined && asShown(entity, name, field).redact !== undefined)
  )
}

/** Returns a field of an entity with `redact` on each string that a read-only token must not see. */
export function asShown(entity: Entity, name: string, field: Field): Field {
  return withRedaction(field, name, unmaskedStringsOf(entity, true))
}

/** @param isReader  as for `maskRow` */
export function maskConfig(
  traits: PluginTraits | undefined,
  fields: Fields,
  config: JsonObject,
  isReader = true,
): JsonObject {
  const listed = traits && (traits.plainFields ?? [])
  return maskRecord(withRedactionAll(fields, '', unmaskedStrings(listed, [], isReader)), config)
}

function unmaskedStringsOf({ plainFields }: Entity, isReader: boolean): UnmaskedStrings | undefined {
  return unmaskedStrings(plainFields && [...namingColumns, ...plainFields], namingColumns, isReader)
}

/** @param listed  undefined for the parts of custom plugins, for which `defaultPaths` are shown */
function unmaskedStrings(
  listed: readonly string[] | undefined,
  defaultPaths: readonly string[],
  isReader: boolean,
): UnmaskedStrings | undefined {
  if (listed) return { paths: listed, showsNames: true }
  return isReader ? { paths: defaultPaths, showsNames: false } : undefined
}

function withRedactionAll(fields: Fields, prefix: string, plain: UnmaskedStrings | undefined): Fields {
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => [name, withRedaction(field, prefix + name, plain)]),
  )
}

/**
 * Adds `redact` to all free-form strings that are neither among the plain paths nor declared with
 * `encrypted: false`.
 */
function withRedaction(field: Field, path: string, plain: UnmaskedStrings | undefined): Field {
  if (!plain || plain.paths.includes(path) || field.encrypted === false) return field
  if (field.redact || field.abstract) return field
  const { type, fields, elements, values } = field
  // The default is in the schema, which every token can read.
  const unlessDefault = (hide: (value: Json) => Json) => (value: Json) =>
    isDeepStrictEqual(value, field.default) ? value : hide(value)
  if (type === 'map' && !plain.showsNames)
    return {
      type,
      redact: field.encrypted || field.referenceable ? maskWithNames : unlessDefault(maskWithNames),
    }
  if (fields) return { ...field, fields: withRedactionAll(fields, `${path}.`, plain) }
  if (elements?.fields || elements?.type === 'map')
    return { ...field, elements: withRedaction(elements, path, plain) }
  if (values?.fields) return { ...field, values: withRedaction(values, path, plain) }
  return takesFreeText(field) ? { ...field, redact: unlessDefault(maskAll) } : field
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
 * A field that accepts vault references may hold a secret, and so may a field that is unknown to this node.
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
