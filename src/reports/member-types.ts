// Field types that many reports share. A report is declared once, as a zod schema: its TypeScript
// type and its part of `/openapi.json` are derived from that. Workers and the Admin UI import only the types.
import { z } from 'zod'
import { isObject, type Json, type JsonObject } from '../base/json.ts'

export const text = z.string()
export const textOrNull = text.nullable()
export const texts = listOf(text)
export const count = z.int().min(0)
export const countOrNull = count.nullable()
export const flag = z.boolean()
export const time = count.describe('milliseconds since the Unix epoch')

/** `z.json()` is recursive, and the reference that it yields does not resolve within an OpenAPI document. */
export const anyJson = z.custom<Json>((value) => value !== undefined)
export const anyObject = z.custom<JsonObject>(isObject).meta({ type: 'object' })

export function listOf<Item extends z.ZodType>(item: Item) {
  return z.array(item).readonly()
}
