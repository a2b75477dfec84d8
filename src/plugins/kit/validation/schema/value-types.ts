// Sets of JSON types as bit masks, so that the most common check is a single comparison.
import type { Json } from '../../../../base/json.ts'
import { type SchemaViolation, violation } from './check.ts'
import { type Keywords, typeNames } from './keywords.ts'

export const typeBits = { null: 1, boolean: 2, integer: 4, number: 8, string: 16, array: 32, object: 64 }
export const anyType = 127

type TypeName = keyof typeof typeBits

/** An integer is a number too, so it has both bits. */
export function typesOf(value: Json): number {
  if (typeof value === 'string') return typeBits.string
  if (typeof value === 'number') return typeBits.number | (Number.isInteger(value) ? typeBits.integer : 0)
  if (typeof value === 'boolean') return typeBits.boolean
  if (value === null) return typeBits.null
  return Array.isArray(value) ? typeBits.array : typeBits.object
}

export function allowedTypes({ type }: Keywords): number {
  if (type === undefined) return anyType
  return [type].flat().reduce((types, name) => types | typeBits[name as TypeName], 0)
}

/** Unions fail on the type of most branches, so each of these violations is built only once. */
const violations = new Map<number, SchemaViolation>()

export function typeViolation(types: number): SchemaViolation {
  const known = violations.get(types)
  if (known) return known
  const names = Object.entries(typeNames).filter(([name]) => types & typeBits[name as TypeName])
  const created = { ...violation('type', `must be ${names.map(([, text]) => text).join(' or ')}`), types }
  violations.set(types, created)
  return created
}
