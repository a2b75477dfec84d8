// Selects requests for `troop failures` and `troop tail`.

import type { z } from 'zod'
import type { RequestRecord } from './request-record.ts'
import type { requestFilter } from './request-schemas.ts'

export type RequestFilter = z.infer<typeof requestFilter>

type Owner = { readonly id?: unknown } | null | undefined

/** A filter reads only these fields of a record, so a worker can apply it before it builds the record. */
export interface FilteredRequest
  extends Pick<RequestRecord, 'id' | 'client' | 'path' | 'status' | 'duration_ms'> {
  readonly route: Owner
  readonly service: Owner
  readonly consumer: Owner
  readonly claimed_consumer?: string | undefined
  readonly violation?: string | undefined
}

export function matchesFilter(filter: RequestFilter, request: FilteredRequest): boolean {
  const { id, client, path, status, slowerThanMs, isInvalid } = filter
  return (
    isAmong(filter.route, request.route) &&
    isAmong(filter.service, request.service) &&
    (isAmong(filter.consumer, request.consumer) ||
      (filter.withClaimed === true && isAmong(filter.consumer, { id: request.claimed_consumer }))) &&
    (status === undefined || (request.status >= status[0] && request.status <= status[1])) &&
    (slowerThanMs === undefined || (request.duration_ms ?? 0) > slowerThanMs) &&
    (isInvalid === undefined || isInvalid === (request.violation !== undefined)) &&
    (client === undefined || request.client === client) &&
    (path === undefined || encodedPath(request.path).startsWith(path)) &&
    (id === undefined || (request.id ?? '').startsWith(id))
  )
}

/**
 * Normalizes the percent-encoding of a path such as `/ü`. Browsers send `/%C3%BC`, curl sends `/%c3%bc`, and
 * some encode nothing.
 */
export function encodedPath(path: string): string {
  return path
    .replace(/[^!-~]+/gu, (others) => encodeURIComponent(others.toWellFormed()))
    .replace(/%[\da-f]{1,2}/gi, (byte) => byte.toUpperCase())
}

function isAmong(ids: readonly unknown[] | undefined, owner: Owner): boolean {
  return ids === undefined || ids.includes(owner?.id)
}
