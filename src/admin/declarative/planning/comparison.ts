// Compares values according to their field types: sets are unordered, and an absent field equals null,
// or its default if it is `added`.
import { isObject, type Json, type JsonObject, mapObject, type Row } from '../../../base/json.ts'
import { absentValueOf } from '../../../model/added-fields.ts'
import { Fault } from '../../../model/fault.ts'
import { defaultOf } from '../../../model/row.ts'
import type { Entity, Field, Fields } from '../../../model/schema.ts'

/** Returns the columns in which two rows differ, ignoring `updated_at`. */
export function differingFields(entity: Entity, before: Row, after: Row): readonly string[] {
  const fields = fieldsOf(entity, after)
  const differing: string[] = []
  for (const name in after) {
    const old = before[name]
    const next = after[name]
    if (old !== next && name !== 'updated_at' && !isSameValue(fields[name], old, next)) differing.push(name)
  }
  return differing
}

export function isSameValue(field: Field | undefined, one: Json = null, other: Json = null): boolean {
  if (one === other) return true
  if (isObject(one) && isObject(other)) {
    const isSameAt = (name: string) => {
      const inner = field?.values ?? field?.fields?.[name]
      return isSameValue(inner, ownValue(inner, one, name), ownValue(inner, other, name))
    }
    for (const name in one) if (!isSameAt(name)) return false
    for (const name in other) if (!Object.hasOwn(one, name) && !isSameAt(name)) return false
    return true
  }
  if (!Array.isArray(one) || !Array.isArray(other) || one.length !== other.length) return false
  if (one.every((element, at) => isSameValue(field?.elements, element, other[at]))) return true
  return field?.type === 'set' && canonicalText(field, one) === canonicalText(field, other)
}

function ownValue(field: Field | undefined, object: JsonObject, name: string): Json | undefined {
  if (Object.hasOwn(object, name)) return object[name]
  return field?.isAdded ? absentValueOf(field) : null
}

/** Returns the fields of the row's variant, such as a particular plugin, or else the entity's own fields. */
export function fieldsOf({ fields, variants }: Entity, row: Row): Fields {
  const shape = variants?.shapeOf(row[variants.by] ?? null)
  return shape === undefined || shape instanceof Fault ? fields : shape.fields
}

/**
 * Serializes a value so that equal values give equal strings, regardless of the order in sets and objects.
 */
export function canonicalText(field: Field | undefined, value: Json | undefined): string {
  if (Array.isArray(value)) {
    const serialized = value.map((element) => canonicalText(field?.elements, element))
    return `[${(field?.type === 'set' ? serialized.sort() : serialized).join()}]`
  }
  if (!isObject(value)) return JSON.stringify(value ?? null)
  const members = Object.keys(value)
    .filter((name) => value[name] !== null)
    .sort()
    .map(
      (name) =>
        `${JSON.stringify(name)}:${canonicalText(field?.values ?? field?.fields?.[name], value[name])}`,
    )
  return `{${members.join()}}`
}

/** Omits the fields that have their default value, unless the last release has another default. */
export function withoutDefaults(fields: Fields, row: JsonObject): JsonObject {
  return mapObject(row, (value, name) => {
    const field = fields[name]
    if (!field?.hasNewDefault && isSameValue(field, value, field && defaultOf(field))) return undefined
    return withoutInnerDefaults(field, value)
  })
}

/**
 * Descends into records, including records in lists: decK rejects a route whose `sources` have `port: null`.
 */
function withoutInnerDefaults(field: Field | undefined, value: Json): Json {
  if (Array.isArray(value)) return value.map((element) => withoutInnerDefaults(field?.elements, element))
  const isRecord = field?.type === 'record' && field.fields && isObject(value)
  return isRecord ? withoutDefaults(field.fields, value) : value
}
