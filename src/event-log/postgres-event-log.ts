// Reads and prunes the log in Postgres.
import { type RawBuilder, sql } from 'kysely'
import type { Position, Stamp } from '../base/stamp.ts'
import type { Database } from '../datastore/postgres/database.ts'
import { DatastoreError } from '../datastore/postgres/errors.ts'
import type { LogEvent } from './event.ts'
import type { CheckableLog, EventLog, Page } from './event-log.ts'
import type { PrunableLog, Retention } from './log-pruner.ts'

export interface PageLimits {
  /** Maximum number of events per page. A larger transaction is returned alone. */
  readonly pageEvents: number
  /** Bounds the bytes of the event bodies in a page. A larger transaction is returned alone. */
  readonly pageBytes: number
  /** Larger transactions are not read, since a full reload is cheaper. */
  readonly transactionEventsMax: number
  /** A transaction with more body bytes is not read either, since its bodies are held in memory together. */
  readonly transactionBytesMax: number
}

/**
 * A page is applied synchronously, so it must take about ten milliseconds. Transactions cannot be split. One
 * of 20,000 events takes 100 ms in each thread, so it is read only if a reload takes much longer (see
 * `Subscriber.eventsMax`).
 */
export const pageLimits: PageLimits = Object.freeze({
  pageEvents: 1000,
  pageBytes: 4 * 2 ** 20,
  transactionEventsMax: 20_000,
  transactionBytesMax: 64 * 2 ** 20,
})

/** Caps `keepDays` at 2,700 years, so that the cutoff is a valid date: Postgres dates begin at 4714 BC. */
const keepDaysMax = 1_000_000

/** `ends` marks the last event of a transaction, `within` those inside the page's bytes. */
type Row = LogEvent & { readonly ends: boolean; readonly within: boolean }

export class PostgresEventLog implements EventLog, PrunableLog, CheckableLog {
  readonly #database: Database
  readonly #limits: PageLimits

  constructor(database: Database, limits: PageLimits = pageLimits) {
    this.#database = database
    this.#limits = limits
  }

  async head(): Promise<Stamp> {
    const query = sql<Stamp>`
      select position, encode(digest, 'hex') as digest from events order by position desc limit 1`
    const [head] = (await query.execute(this.#database.urgent)).rows
    if (!head) throw new DatastoreError('the log is empty: its genesis event is missing')
    return head
  }

  async read(applied: Stamp, eventsMax = Number.POSITIVE_INFINITY): Promise<Page> {
    const rows = await this.#slice(applied.position)
    const [firstRow, ...next] = rows
    // The newest event is never pruned, so a log without this position and later ones has another history.
    if (!firstRow) return { kind: 'other-history' }
    if (firstRow.position > applied.position) return { kind: 'jump', reason: 'pruned' }
    if (firstRow.digest !== applied.digest) return { kind: 'other-history' }

    const last = next.findLastIndex(({ ends, within }) => ends && within)
    if (last >= 0) return page(next.slice(0, last + 1), last + 1 < next.length)
    return next[0] ? this.#transaction(next[0].first, eventsMax) : page([], false)
  }

  async hasBoth(...stamps: readonly [Stamp, Stamp]): Promise<boolean> {
    const [one, other] = stamps.map(
      ({ position, digest }) => sql<boolean>`exists (
        select from events where position = ${position} and digest = decode(${digest}, 'hex'))`,
    ) as [RawBuilder<boolean>, RawBuilder<boolean>]
    const query = sql<{ both: boolean }>`select ${one} and ${other} as both`
    return (await query.execute(this.#database.primary)).rows[0]?.both === true
  }

  async requestCheck(table: string): Promise<void> {
    const event = sql`select append_event('log', 'check', null, ${JSON.stringify({ table })}::jsonb, 1)`
    await this.#database.transaction((trx) => event.execute(trx), { actor: 'cluster' })
  }

  /**
   * Deletes events in one statement, so that no client can hold its locks. The advisory lock, which excludes
   * other pruning nodes, is not the log's own, and writers never lock the deleted rows. The snapshot is older
   * than the lock, so rows deleted in between are skipped.
   *
   * The statement first finds the oldest event to keep, and extends that to the entire transaction. It keeps
   * events within the limits, the newest event (the next one is chained to it), and those from the lowest
   * applied position of a node on. A node compares the digest at that position. A node without a known
   * position needs all events.
   *
   * A step covers `eventsMax` positions, or the oldest transaction if that is longer. A transaction too large
   * to be read is deleted in parts. Scans run from the oldest event to the first kept one, so they are short
   * if nothing is due.
   */
  async prune({ keepDays, keepEvents }: Retention, eventsMax: number): Promise<number> {
    const keepPositions = Math.min(keepEvents, Number.MAX_SAFE_INTEGER)
    const keepSeconds = Math.min(keepDays, keepDaysMax) * 86_400
    const { transactionEventsMax } = this.#limits
    const query = sql`
      with oldest as (select position, first from events order by position limit 1),
      newest as (select position from events order by position desc limit 1),
      needed as (
        select min(coalesce(applied, 0)) as position from nodes
        where status <> 'left' and last_seen >= clock_timestamp() - make_interval(secs => ttl_on_failure)
      ),
      next as (
        select position from events
        where position > (select position from oldest) and (
          first > (select first from oldest)
          or position >= (select first from oldest) + ${transactionEventsMax}::bigint
        )
        order by position limit 1
      ),
      step as (
        select least(newest.position, needed.position,
          greatest(oldest.position + ${eventsMax}::bigint, (select position from next))) as position
        from oldest, newest, needed
      ),
      kept as (
        select case when position >= first + ${transactionEventsMax}::bigint then position else first end as position
        from events
        where position >= (select position from oldest) and (
          position >= (select position from step)
          or position > (select position from newest) - ${keepPositions}::bigint
            and at >= now() - make_interval(secs => ${keepSeconds})
        )
        order by events.position limit 1
      )
      delete from events
      where (select pg_try_advisory_xact_lock(hashtextextended('troop:prune:' || current_schema(), 0)))
        and position >= (select position from oldest) and position < (select position from kept)`
    const { primary } = this.#database
    const removed = Number((await query.execute(primary)).numAffectedRows)
    if (removed > 0) await sql`select forget_activations()`.execute(primary)
    return removed
  }

  /**
   * Returns the events from `position` on, with one more than a page to see whether the log continues. The
   * body at `position` and those beyond the page's bytes are not transferred. The last row counts as not
   * ending its transaction, since the next row is unknown.
   */
  async #slice(position: Position): Promise<Row[]> {
    const { pageEvents, pageBytes } = this.#limits
    const rowsMax = pageEvents + 2
    const query = sql<Row>`
      select position, first, encode(digest, 'hex') as digest, ends, bytes <= ${pageBytes} as within,
        case when position > ${position} and bytes <= ${pageBytes} then body else '' end as body
      from (
        select position, first, digest, body,
          coalesce(lead(first) over log <> first, row_number() over log < ${rowsMax}) as ends,
          sum(case when position > ${position} then octet_length(body) else 0 end) over log as bytes
        from (select * from events where position >= ${position} order by position limit ${rowsMax}) slice
        window log as (order by position)
      ) measured
      order by position`
    return (await query.execute(this.#database.primary)).rows
  }

  /** Returns a transaction larger than a page, unless it exceeds the limits. */
  async #transaction(first: Position, eventsMax: number): Promise<Page> {
    const { transactionBytesMax } = this.#limits
    const transactionEventsMax = Math.min(this.#limits.transactionEventsMax, eventsMax)
    // Reads one event beyond the limit to detect larger transactions. The position range uses the index;
    // `first` has none.
    const isInTransaction = sql`first = ${first} and position between ${first} and ${first + transactionEventsMax}`
    const size = await sql<{ events: number; bytes: number }>`
      select count(*) as events, coalesce(sum(octet_length(body)), 0)::bigint as bytes
      from events where ${isInTransaction}`.execute(this.#database.primary)
    const { events, bytes } = size.rows[0] as { events: number; bytes: number }
    if (events > transactionEventsMax || bytes > transactionBytesMax)
      return { kind: 'jump', reason: 'too-big' }
    const { rows } = await sql<LogEvent>`
      select position, first, encode(digest, 'hex') as digest, body
      from events where ${isInTransaction} order by position`.execute(this.#database.primary)
    return page(rows, true)
  }
}

function page(rows: readonly LogEvent[], more: boolean): Page {
  const events = rows.map(({ position, first, digest, body }) => ({ position, first, digest, body }))
  return { kind: 'events', events, more }
}
