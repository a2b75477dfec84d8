// Pages of the log for the Admin API, with parsed events. Nodes follow the log through EventLog instead.

import { type RawBuilder, sql } from 'kysely'
import type { Keyring } from '../base/keyring.ts'
import type { Position, Stamp } from '../base/stamp.ts'
import type { Database } from '../datastore/postgres/database.ts'
import { DatastoreError } from '../datastore/postgres/errors.ts'
import { type LogEvent, parseChange, type RowChange } from './event.ts'

export type LoggedChange = RowChange & Pick<LogEvent, 'position' | 'first' | 'digest'>

export interface EventFilter {
  /** Table name, e.g. `apis`. */
  readonly entity?: string | undefined
  readonly operation?: string | undefined
}

export interface LogRequest extends EventFilter {
  /** Position before the first event; -1 for all. */
  readonly after: Position
  /** Maximum number of events; with 0, the page has only the first and last position of the log. */
  readonly size: number
}

export interface LogPage {
  /** Fewer than `size` does not mean that these are the last: see `until`. */
  readonly events: readonly LoggedChange[]
  /** Last position searched; the next page begins after it. */
  readonly until: Position
  /** Newest event. */
  readonly head: Stamp
  /** Oldest event that has not been pruned. */
  readonly firstKept: Position
  /** Digest at `after`; null if that event was pruned. */
  readonly digest: string | null
}

export interface PageLimits {
  /** Maximum number of positions searched per page. */
  readonly searchedMax: number
  /** Maximum number of body bytes per page. A larger first event is returned alone. */
  readonly pageBytes: number
}

/**
 * The search takes Postgres 2 µs for a body without the filter's word and 12 µs for one with it, as measured.
 * So these limits bound a page to between 0.1 and 0.6 s.
 */
export const pageLimits: PageLimits = Object.freeze({ searchedMax: 50_000, pageBytes: 2 ** 20 })

/**
 * Every result row repeats the head and the oldest position. If no event matches, the query returns one row
 * with a null position.
 */
interface Row {
  readonly head: Position
  readonly headDigest: string
  readonly firstKept: Position
  readonly digestAfter: string | null
  readonly position: Position | null
  readonly first: Position
  readonly digest: string
  /** Null beyond `pageBytes`. */
  readonly body: string | null
}

export class EventPages {
  readonly #database: Database
  readonly #limits: PageLimits

  constructor(database: Database, limits: PageLimits = pageLimits) {
    this.#database = database
    this.#limits = limits
  }

  /**
   * Reads a page from the primary, in one snapshot.
   * @throws {DatastoreAway} {DatastoreError}
   */
  async read(request: LogRequest): Promise<LogPage> {
    const rows = await this.#select(request)
    const [bounds] = rows
    if (!bounds) throw new DatastoreError('the log is empty: its genesis event is missing')
    const { head, headDigest, firstKept, digestAfter } = bounds
    const found = rows.filter(({ position }) => position !== null)
    const events = found.filter(hasBody).map((event) => toLoggedChange(event, this.#database.keyring))
    const start = Math.max(request.after, firstKept - 1)
    const searched = Math.max(start, Math.min(start + this.#limits.searchedMax, head))
    const isFull = events.length < found.length || events.length === request.size
    return {
      events,
      until: isFull ? (events.at(-1)?.position ?? start) : searched,
      head: { position: head, digest: headDigest },
      firstKept,
      digest: digestAfter,
    }
  }

  async #select({ after, size, entity, operation }: LogRequest): Promise<readonly Row[]> {
    const { searchedMax, pageBytes } = this.#limits
    const start = sql`greatest(${after}, ends."firstKept" - 1)`
    const query = sql<Row>`
      with ends as (
        select newest.position as head, encode(newest.digest, 'hex') as "headDigest",
          (select position from events order by position limit 1) as "firstKept",
          (select encode(digest, 'hex') from events where position = ${after}) as "digestAfter"
        from (select position, digest from events order by position desc limit 1) newest
      )
      select ends.*, found.*
      from ends left join lateral (
        select position, first, encode(digest, 'hex') as digest,
          case when place = 1 or bytes <= ${pageBytes} then body end as body
        from (
          select position, first, digest, body, row_number() over log as place,
            sum(octet_length(body)) over log as bytes
          from (
            select * from events
            where position > ${start} and position <= ${start} + ${searchedMax}
              and ${hasWord('entity', entity)} and ${hasWord('operation', operation)}
            order by position limit ${size}
          ) matching
          window log as (order by position)
        ) measured
      ) found on true
      order by found.position`
    return (await query.execute(this.#database.primary)).rows
  }
}

/** Matches events whose field `name` is `word`. Only bodies that contain the word are parsed. */
function hasWord(name: string, word: string | undefined): RawBuilder<unknown> {
  if (word === undefined) return sql`true`
  return sql`case when strpos(body, ${JSON.stringify(word)}) > 0 then body::jsonb ->> ${name} = ${word} end`
}

function hasBody(row: Row): row is Row & LogEvent {
  return row.body !== null
}

export function toLoggedChange(
  event: LogEvent,
  keyring: Keyring,
  change = parseChange(event, keyring),
): LoggedChange {
  const { position, first, digest } = event
  return { ...change, position, first, digest }
}
