// Validates a value against its field definition: the type, the inner values, then the other attributes. Only
// the first error of a field is reported.
import { isObject, type Json, type Row } from '../../base/json.ts'
import { Fault, type Faults, RecordFaults } from '../fault.ts'
import type { Field, FieldType, Shape } from '../schema.ts'
import { checkConstraints, isUuid } from './constraints.ts'
import { type CheckOptions, checkEntity } from './entity-checks.ts'
import { isVaultReference, literalSecret, unmaskedSecret } from './formats.ts'

/**
 * @param row  with all fields of `shape`; any other member is reported as an unknown field
 * @returns    undefined for a valid row
 */
export function checkRecord(shape: Shape, row: Row, options: CheckOptions): RecordFaults | undefined {
  const issues = new RecordFaults()
  for (const name in row) {
    // `constructor` is not a field.
    const field = Object.hasOwn(shape.fields, name) ? shape.fields[name] : undefined
    const issue = field
      ? checkValue(field, row[name] as Json, options)
      : (shape.shorthand_fields?.[name]?.fault ?? new Fault('unknown-field'))
    if (issue) issues.fields.set(name, issue)
  }
  for (const check of shape.entity_checks ?? []) checkEntity(check, row, issues, options)
  return issues.isEmpty ? undefined : issues
}

function checkValue(field: Field, value: Json, options: CheckOptions): Faults | undefined {
  if (value === null) return field.required ? new Fault('required') : field.nullFault
  if (field.eq === null) return field.fault ?? new Fault('equal', null)
  if (field.referenceable && isVaultReference(value)) return undefined
  const secretError = checkSecret(field, value)
  return (
    secretError ?? checkType(field, value, options) ?? checkConstraints(field, value) ?? field.check?.(value)
  )
}

function checkSecret({ referenceable, encrypted }: Field, value: Json): Fault | undefined {
  if (referenceable) return unmaskedSecret(value)
  return encrypted ? literalSecret(value) : undefined
}

function checkType(field: Field, value: Json, options: CheckOptions): Faults | undefined {
  switch (field.type) {
    case 'foreign':
      return checkReference(value)
    case 'record':
      if (!isObject(value)) break
      return field.fields && checkRecord(field as Shape, value, options)
    case 'map':
      if (!isObject(value)) break
      return checkMap(field, value, options)
    case 'array':
    case 'set':
      if (!Array.isArray(value)) break
      return field.elements && checkElements(field.elements, value, options)
    default:
      if (isScalar[field.type](value)) return undefined
  }
  return new Fault('type', field.type)
}

const isScalar: Readonly<
  Record<Exclude<FieldType, 'foreign' | 'record' | 'map' | 'array' | 'set'>, (value: Json) => boolean>
> = {
  string: (value) => typeof value === 'string',
  boolean: (value) => typeof value === 'boolean',
  // `1e999` is read as Infinity, which JSON writes as null.
  number: (value) => Number.isFinite(value),
  // Larger ones are not exact in JSON, and soon do not fit into a column.
  integer: (value) => Number.isInteger(value) && Math.abs(value as number) <= 2 ** 53,
}

function checkReference(value: Json): Faults | undefined {
  const id = isObject(value) ? value.id : undefined
  if (typeof id === 'string' && isUuid(id)) return undefined
  return RecordFaults.of({ id: new Fault(id === undefined || id === null ? 'missing-primary-key' : 'uuid') })
}

/** An entry's error is reported for the entire map, as in Kong (kong/db/schema/init.lua). */
function checkMap(field: Field, value: Row, options: CheckOptions): Faults | undefined {
  for (const [key, entry] of Object.entries(value)) {
    const issue =
      (field.keys && checkValue(field.keys, key, options)) ??
      (field.values && checkPresent(field.values, entry, options))
    if (issue) return issue
  }
  return undefined
}

function checkElements(field: Field, values: readonly Json[], options: CheckOptions): Faults | undefined {
  const issues = values.map((value) => checkPresent(field, value, options) ?? null)
  return issues.some((issue) => issue !== null) ? issues : undefined
}

/** Lists and maps have no nulls, even if the field is optional. */
function checkPresent(field: Field, value: Json, options: CheckOptions): Faults | undefined {
  return value === null ? new Fault('required') : checkValue(field, value, options)
}
