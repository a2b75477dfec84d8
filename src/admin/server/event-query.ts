// Query parameters of `/cluster/events`.
import type { Json, JsonObject } from '../../base/json.ts'
import type { Position } from '../../base/stamp.ts'
import type { EventFilter } from '../../event-log/event-pages.ts'
import { coerce } from '../../model/tables/coerce.ts'
import { ValidationError } from '../../model/tables/errors.ts'

export interface EventQuery {
  /** Position before the first event; undefined if the request has none. */
  readonly since: Position | undefined
  /** Events per page. With 0, the response has only the first and last position of the log. */
  readonly size: number
  readonly filter: EventFilter
  /** A stream also reports changes of the members' status. */
  readonly members: boolean
}

export const defaultPageSize = 100
/** The rows in an event are a few hundred bytes each, so a page stays well below a megabyte. */
export const maxPageSize = 1000

/** See event-log/event.ts. */
export const operations = ['create', 'update', 'delete', 'reset', 'check', 'genesis']

/**
 * @param entities  allowed values of `entity`
 * @throws {ValidationError} for an unknown parameter or a wrong value
 */
export function parseEventQuery(parameters: JsonObject, entities: readonly string[]): EventQuery {
  const { since, size, entity, operation, members, ...others } = parameters
  for (const name of Object.keys(others)) throw new ValidationError({ [name]: 'unknown field' })
  return {
    since: since === undefined ? undefined : parsePosition('since', since),
    size: size === undefined ? defaultPageSize : parseInteger('size', size, maxPageSize),
    filter: {
      entity: parseEnum('entity', entity, entities),
      operation: parseEnum('operation', operation, operations),
    },
    members: parseFlag('members', members),
  }
}

/** @throws {ValidationError} if `value` is not a non-negative integer */
export function parsePosition(name: string, value: Json): Position {
  return parseInteger(name, value, Number.MAX_SAFE_INTEGER)
}

/** A parameter that is not given is false. */
export function parseFlag(name: string, value: Json | undefined): boolean {
  return parseEnum(name, value, ['true', 'false']) === 'true'
}

/** @throws {ValidationError} if `value` is not an integer from 0 to `max` */
export function parseInteger(name: string, value: Json, max: number): number {
  const number = coerce('number', value)
  if (Number.isSafeInteger(number) && (number as number) >= 0 && (number as number) <= max) {
    return number as number
  }
  const bounds = max === Number.MAX_SAFE_INTEGER ? 'from 0' : `from 0 to ${max}`
  throw new ValidationError({ [name]: `${name} is not a whole number ${bounds}: ${JSON.stringify(value)}` })
}

function parseEnum(
  name: string,
  value: Json | undefined,
  allowedValues: readonly string[],
): string | undefined {
  if (value === undefined || allowedValues.includes(value as string)) return value as string | undefined
  const allowed = allowedValues.map((value) => `"${value}"`).join(', ')
  throw new ValidationError({
    [name]: `${JSON.stringify(value)} is not allowed. Allowed values are: ${allowed}`,
  })
}

/**
 * Returns the URL of the page after `until`, with the same size and filters.
 * @param address  scheme, host and path that the client requested
 */
export function nextEventsUrl(address: string, { size, filter }: EventQuery, until: Position): string {
  const query = new URLSearchParams({ since: String(until), size: String(size) })
  for (const [name, value] of Object.entries(filter)) if (value !== undefined) query.append(name, value)
  return `${address}?${query}`
}
