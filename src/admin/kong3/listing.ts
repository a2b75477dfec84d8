// Pages of rows: `size`, `offset` and `tags`, and the URL of the next page.
import { stringify } from 'node:querystring'
import type { Context } from 'koa'
import { z } from 'zod'
import { type Json, type JsonObject, tryParseJson } from '../../base/json.ts'
import type { IdPage } from '../../datastore/rows/store.ts'
import { invalidOption } from '../../model/errors.ts'
import { rejectWith } from './rejections.ts'

const defaultPageSize = 100
const maxPageSize = 1000
const maxTags = 5

/** Returns the query parameters. If a name is repeated, the first value is used. */
export function queryOf({ query }: Context): Readonly<Record<string, string | undefined>> {
  return Object.fromEntries(Object.entries(query).map(([name, value]) => [name, [value].flat()[0]]))
}

/** `a,b` requires both tags, and `a/b` requires either. */
export function parseTags(ctx: Context): IdPage['tags'] {
  const { tags: text } = queryOf(ctx)
  if (text === undefined) return undefined
  const rejectTags = (reason: string) => rejectWith(invalidOption('tags', reason))
  if (text === '') return rejectTags('cannot be null')
  const isAny = text.includes('/')
  const tags = text.split(isAny ? '/' : ',')
  if (isAny && (text.includes(',') || tags.includes(''))) return rejectTags('invalid filter syntax')
  if (tags.length > maxTags) return rejectTags(`cannot query more than ${maxTags} tags`)
  return isAny ? { some: tags } : { every: tags }
}

/**
 * Returns the members of a page that follow its `data`.
 * @param last  the cursor from which the next request continues; null for the last page
 */
export function pageEnd(ctx: Context, last: readonly Json[] | null): JsonObject {
  if (last === null) return { next: null }
  const offset = Buffer.from(JSON.stringify(last)).toString('base64url')
  const { offset: _, ...repeated } = queryOf(ctx)
  const text = stringify({ offset, ...repeated })
  return { next: `${ctx.path}?${text}`, offset }
}

export function parseSize(ctx: Context): number {
  const { size: text } = queryOf(ctx)
  if (text === undefined) return defaultPageSize
  const size = text.trim() === '' ? Number.NaN : Number(text)
  const rejectSize = (message: string) =>
    rejectWith({ status: 400, body: { code: 9, name: 'invalid size', message } })
  if (Number.isNaN(size)) return rejectSize('size must be a number')
  const isValid = Number.isInteger(size) && size >= 1 && size <= maxPageSize
  return isValid ? size : rejectSize(`size must be an integer between 1 and ${maxPageSize}`)
}

/**
 * Decodes the cursor that `pageEnd` encoded as `offset`. Returns null if the request has no offset.
 * @param isValid  validates the decoded cursor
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
  return rejectWith({ status: 400, body: { code: 7, name: 'invalid offset', message } })
}

function parseList(offset: string): readonly Json[] | undefined {
  const json = tryParseJson(Buffer.from(offset, 'base64url').toString())
  return Array.isArray(json) ? json : undefined
}

/** Declares a page. */
export function pageSchema(item: z.ZodType): z.ZodType {
  return z.object({ data: z.array(item), next: z.string().nullable(), offset: z.string().exactOptional() })
}
