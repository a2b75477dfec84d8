// Query parameters of lists: page and filters.
import type { Json, JsonObject } from '../../base/json.ts'
import type { Filter } from '../../datastore/rows/store.ts'
import { coerce } from '../../model/tables/coerce.ts'
import type { Table, TableField } from '../../model/tables/define.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import { notUuid } from '../../model/tables/uuid.ts'

export interface ListingRequest {
  /** Rows per page; with 0, the response has only the total. */
  readonly size: number
  /** The first page is 1. */
  readonly page: number
  readonly filter: Filter
}

/** Kong 0.8 has the same default. Up to the maximum, page arithmetic is exact. */
const sizeDefault = 100
const pagesAndSizesMax = 2 ** 31 - 1

/**
 * Every parameter except `size` and `offset` filters by an attribute.
 * @throws {ValidationError} for an unknown attribute or a value of the wrong type
 */
export function parseListing(entity: Table, { size, offset, ...filters }: JsonObject): ListingRequest {
  const filter = Object.entries(filters).map(([name, value]): [string, Filter[string]] => {
    const field = Object.hasOwn(entity.fields, name) ? entity.fields[name] : undefined
    if (!field) throw new ValidationError({ [name]: 'unknown field' })
    return [name, parseFilter(name, field, value)]
  })
  return { size: parseSize(size), page: parseOffset(offset), filter: Object.fromEntries(filter) }
}

function parseFilter(name: string, field: TableField, value: Json): Filter[string] {
  const typed = typeof value === 'object' ? undefined : coerce(field.type, value)
  if (typed === undefined && field.type === 'id') throw new ValidationError({ [name]: notUuid(value) })
  if (typed == null || typeof typed === 'object')
    throw new ValidationError({ [name]: `${name} is not a ${field.type}` })
  if (field.type === 'timestamp' && !Number.isSafeInteger(typed)) {
    throw new ValidationError({ [name]: `${name} is not a whole number of milliseconds` })
  }
  return typed
}

/** Like 0.8, uses the default for a value that is not a number. */
function parseSize(size: Json | undefined): number {
  const number = size === undefined ? undefined : coerce('number', size)
  if (typeof number !== 'number') return sizeDefault
  if (!Number.isInteger(number) || number < 0)
    throw new ValidationError({ size: 'size must be a whole number, 0 or greater' })
  return Math.min(number, pagesAndSizesMax)
}

/** An offset is a page number in base64. Like 0.8, returns the first page for any other value. */
function parseOffset(offset: Json | undefined): number {
  if (typeof offset !== 'string' || !/^[A-Za-z0-9+/]+={0,2}$/.test(offset)) return 1
  const text = Buffer.from(offset, 'base64').toString('latin1')
  const page = /^[1-9]\d{0,9}$/.test(text) ? Number(text) : Number.NaN
  if (page <= pagesAndSizesMax) return page
  throw new ValidationError({ offset: 'offset must come from a next link' })
}

/**
 * Returns the URL of the next page, with the same filters; undefined on the last page.
 * @param address  scheme, host and path that the client requested
 */
export function nextUrl(address: string, request: ListingRequest, total: number): string | undefined {
  const { size, page, filter } = request
  if (size === 0 || page * size >= total) return undefined
  const query = new URLSearchParams({ size: String(size), offset: btoa(String(page + 1)) })
  for (const [name, value] of Object.entries(filter)) query.append(name, String(value))
  return `${address}?${query}`
}
