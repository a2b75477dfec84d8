// Compares values by their fields: the order of a set means nothing, and an unset field is null.
import { isObject, type Json, type JsonObject, mapObject, type Row } from '../base/json.ts'
import { Fault } from '../model/fault.ts'
import { fillRow } from '../model/row.ts'
import type { Entity, Field, Fields } from '../model/schema.ts'

/** The columns in which two stored rows differ, besides the time of the last change. */
export function differingFields(entity: Entity, before: Row, after: Row): readonly string[] {
  const fields = fieldsOf(entity, after)
  return Object.keys(after).filter(
    (name) => name !== 'updated_at' && !isSameValue(fields[name], before[name], after[name]),
  )
}

export function isSameValue(field: Field | undefined, one: Json = null, other: Json = null): boolean {
  if (one === other) return true
  if (isObject(one) && isObject(other)) {
    const isSameAt = (name: string) =>
      isSameValue(field?.values ?? field?.fields?.[name], ownValue(one, name), ownValue(other, name))
    for (const name in one) if (!isSameAt(name)) return false
    for (const name in other) if (!Object.hasOwn(one, name) && !isSameAt(name)) return false
    return true
  }
  if (!Array.isArray(one) || !Array.isArray(other) || one.length !== other.length) return false
  if (one.every((element, at) => isSameValue(field?.elements, element, other[at]))) return true
  return field?.type === 'set' && canonicalText(field, one) === canonicalText(field, other)
}

function ownValue(object: JsonObject, name: string): Json | undefined {
  return Object.hasOwn(object, name) ? object[name] : null
}

/** The fields of the entity, those of its variant included. */
export function fieldsOf({ fields, variants }: Entity, row: Row): Fields {
  const shape = variants?.shapeOf(row[variants.by] ?? null)
  return shape === undefined || shape instanceof Fault ? fields : shape.fields
}

/** Equal for equal values, in whatever order members of sets and objects are. */
export function canonicalText(field: Field | undefined, value: Json | undefined): string {
  if (Array.isArray(value)) {
    const texts = value.map((element) => canonicalText(field?.elements, element))
    return `[${(field?.type === 'set' ? texts.sort() : texts).join()}]`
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

const usualValues = new WeakMap<Field, Json>()

/** Returns the value that an absent field gets. Imports ask for the same fields many thousand times. */
function usualValue(field: Field): Json | undefined {
  if (!usualValues.has(field)) usualValues.set(field, fillRow({ field }, {}, () => null).field ?? null)
  return usualValues.get(field)
}

/** Leaves out the fields that are added when they are absent. */
export function withoutDefaults(fields: Fields, row: JsonObject): JsonObject {
  return mapObject(row, (value, name) => {
    const field = fields[name]
    if (isSameValue(field, value, field && usualValue(field))) return undefined
    return withoutInnerDefaults(field, value)
  })
}

/** Records in lists count, too: decK refuses a route whose `sources` have `port: null`. */
function withoutInnerDefaults(field: Field | undefined, value: Json): Json {
  if (Array.isArray(value)) return value.map((element) => withoutInnerDefaults(field?.elements, element))
  const isRecord = field?.type === 'record' && field.fields && isObject(value)
  return isRecord ? withoutDefaults(field.fields, value) : value
}
