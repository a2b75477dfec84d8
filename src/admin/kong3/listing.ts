// Pages of rows: `size`, `offset` and `tags`, and the address of the next page.
import type { Context } from 'koa'
import { z } from 'zod'
import { type Json, type JsonObject, tryParseJson } from '../../base/json.ts'
import type { IdPage } from '../../datastore/rows/store.ts'
import { invalidOption } from '../../model/errors.ts'
import { refuse } from './refusal.ts'

const sizeDefault = 100
const sizeMax = 1000
const tagsMax = 5

/** Of several parameters with one name, the first counts. */
export function queryOf({ query }: Context): Readonly<Record<string, string | undefined>> {
  return Object.fromEntries(Object.entries(query).map(([name, value]) => [name, [value].flat()[0]]))
}

/** `a,b` asks for both tags, `a/b` for any. */
export function parseTags(ctx: Context): IdPage['tags'] {
  const { tags: text } = queryOf(ctx)
  if (text === undefined) return undefined
  const refuseTags = (reason: string) => refuse(invalidOption('tags', reason))
  if (text === '') return refuseTags('cannot be null')
  const isAny = text.includes('/')
  const tags = text.split(isAny ? '/' : ',')
  if (isAny && (text.includes(',') || tags.includes(''))) return refuseTags('invalid filter syntax')
  if (tags.length > tagsMax) return refuseTags(`cannot query more than ${tagsMax} tags`)
  return isAny ? { some: tags } : { every: tags }
}

/**
 * Returns the body of a page.
 * @param last   names the end of the page to the next request; null for the last page
 * @param names  parameters that the address of the next page repeats
 */
export function pageBody(
  ctx: Context,
  data: readonly Json[],
  last: readonly Json[] | null,
  names: readonly ('tags' | 'size')[],
): JsonObject {
  if (last === null) return { data, next: null }
  const offset = Buffer.from(JSON.stringify(last)).toString('base64url')
  const given = queryOf(ctx)
  const repeated = names.flatMap((name) => (given[name] === undefined ? [] : [[name, given[name]] as const]))
  const query = [['offset', offset] as const, ...repeated]
  const text = query.map(([name, value]) => `${name}=${encodeURIComponent(value)}`).join('&')
  return { data, next: `${ctx.path}?${text}`, offset }
}

export function parseSize(ctx: Context): number {
  const { size: text } = queryOf(ctx)
  if (text === undefined) return sizeDefault
  const size = text.trim() === '' ? Number.NaN : Number(text)
  const refuseSize = (message: string) =>
    refuse({ status: 400, body: { code: 9, name: 'invalid size', message } })
  if (Number.isNaN(size)) return refuseSize('size must be a number')
  const isValid = Number.isInteger(size) && size >= 1 && size <= sizeMax
  return isValid ? size : refuseSize(`size must be an integer between 1 and ${sizeMax}`)
}

/**
 * Returns what `pageBody` was told; null without an offset.
 * @param isValid  of a parsed offset
 */
export function parseOffset(
  ctx: Context,
  isValid: (last: readonly Json[]) => boolean,
): readonly Json[] | null {
  const { offset } = queryOf(ctx)
  if (offset === undefined) return null
  const last = parseList(offset)
  if (last && isValid(last)) return last
  const reason = /^[\w+/-]*={0,2}$/.test(offset) ? 'bad json encoding' : 'bad base64 encoding'
  const message = `'${offset}' is not a valid offset: ${reason}`
  return refuse({ status: 400, body: { code: 7, name: 'invalid offset', message } })
}

function parseList(offset: string): readonly Json[] | undefined {
  const json = tryParseJson(Buffer.from(offset, 'base64url').toString())
  return Array.isArray(json) ? json : undefined
}

/** Declares the result of `pageBody`. */
export function pageSchema(item: z.ZodType): z.ZodType {
  return z.object({ data: z.array(item), next: z.string().nullable(), offset: z.string().exactOptional() })
}
