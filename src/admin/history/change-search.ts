// Finds changes (transactions) in the event log, newest first. The events about a given row are found through
// the index from migrations/datastore/0003_history.ts.
import { type RawBuilder, sql } from 'kysely'
import type { Position } from '../../base/stamp.ts'
import type { LogEvent } from '../../event-log/event.ts'
import { type LoggedChange, pageLimits } from '../../event-log/event-pages.ts'
import { gatewayTables } from '../../model/stored.ts'
import type { PrecedingChange } from '../../reports/cluster-activity.ts'
import { type ChangeHead, type ChangeLog, eventColumns, headOf, lastOfEvent } from './change-log.ts'

export interface ChangeSearch {
  /**
   * The search runs backwards from `until` and stops above `after`. Both must be the last position of a
   * change.
   */
  readonly after: Position
  readonly until: Position
  /** The maximum number of changes to return. */
  readonly size: number
  /** Which of each change's matching events to return. */
  readonly slice: { readonly skipped: number; readonly size: number }
  readonly tables: readonly string[]
  /** Whether keyring activations match, besides the events of `tables`. */
  readonly showsActivations?: boolean
  /** An event must be about one of these rows, or about a row that belongs to one. */
  readonly ids: readonly string[] | undefined
  /**
   * An event must be about exactly this row. `ids` is not enough for that, since the index also has names and
   * owners.
   */
  readonly rowId?: string | undefined
  /** A substring of the actor's name, case-insensitive. */
  readonly actor: string | undefined
  /** The actor must be exactly one of these. */
  readonly actors?: readonly string[] | undefined
  readonly hiddenActors: readonly string[]
  /** A row must have all of them, before or after the change. */
  readonly tags: readonly string[]
}

export interface FoundChange extends ChangeHead {
  /** The number of its events that match. */
  readonly rows: number
  readonly events: readonly LoggedChange[]
}

export interface FoundChanges {
  readonly changes: readonly FoundChange[]
  /** The position at which to continue the search, or null if it has reached `after`. */
  readonly until: Position | null
}

export interface TableEvent extends LoggedChange {
  /** The change number: the position of the last event in this event's transaction. */
  readonly change: Position
}

type Window = Pick<ChangeSearch, 'after' | 'until'>

interface Match {
  readonly first: Position
  readonly rows: number
  readonly positions: readonly Position[]
}

/**
 * The search scans windows of positions. Most pages are full after the first window. Each later window is
 * wider, so that five of them cover 60 million events.
 */
const firstWindow = 1000
const windowGrowth = 16
const narrowWindowMax = 50_000

/** Events per statement of `readTables`. All of them can belong to the tables. */
const scanBatchSize = 5000

/** The index stores the subjects (ids and names) of deletions a second time, hashed with this seed. */
const deletionSeed = 1

/** Without `ids`, one search reads about `searchedMax` events at most. */
export async function searchChanges(
  log: ChangeLog,
  search: ChangeSearch,
  searchedMax = pageLimits.searchedMax,
): Promise<FoundChanges> {
  const { after, size, ids } = search
  const lowest = ids ? after : Math.max(after, search.until - searchedMax)
  const matches: Match[] = []
  let { until } = search
  for (let width = firstWindow; until > lowest && matches.length < size; width *= windowGrowth) {
    const start = await log.changeAt(Math.max(lowest, until - width) + 1)
    const window = { after: start ? start.first - 1 : after, until, size: size - matches.length }
    matches.push(...(await matchWindow(log, { ...search, ...window })))
    until = matches.length === size ? (matches.at(-1) as Match).first - 1 : window.after
  }
  return { changes: await readMatches(log, matches), until: until > after ? until : null }
}

function matchWindow(log: ChangeLog, search: ChangeSearch): Promise<Match[]> {
  const { ids, size, slice } = search
  const queryOf = (condition: RawBuilder<unknown>) => sql`
    select first, count(*) as rows,
      to_jsonb((array_agg(position order by position))[${slice.skipped + 1}:${slice.skipped + slice.size}]) as positions
    from events where ${condition} and ${conditionOf(search)} group by first order by first desc limit ${size}`
  return ids ? selectAbout(log, ids, search, queryOf) : log.select(queryOf(isWithin(search)))
}

async function readMatches(log: ChangeLog, matches: readonly Match[]): Promise<FoundChange[]> {
  const shown = matches.flatMap(({ positions }) => positions)
  const wanted = [...matches.map(({ first }) => first), ...shown]
  // An event that is read only for the author and the message of its change needs no rows.
  const body = sql`case when position = any(${shown}::bigint[]) then body
    else (body::jsonb || '{"old": null, "new": null}')::text end`
  const rows = await log.select<LogEvent & { last: Position }>(sql`
    select ${log.columns}, case when position = first then ${lastOfEvent} end as last
    from (select position, first, digest, ${body} as body from events where position = any(${wanted}::bigint[])) event`)
  const byPosition = new Map(rows.map((row) => [row.position, row]))
  return matches.flatMap(({ first, rows, positions }) => {
    const start = byPosition.get(first)
    // The change was pruned between the two queries.
    if (!start) return []
    const events = positions.map((position) => log.parse(byPosition.get(position) as LogEvent))
    return [{ ...headOf(log.parse(start), start.last), rows, events }]
  })
}

/**
 * Returns the events that deleted rows of `table` with one of these ids or names, or rows that belonged to
 * such a row.
 */
export async function findDeletions(
  log: ChangeLog,
  table: string,
  subjects: readonly string[],
): Promise<LoggedChange[]> {
  const rows = await log.select<LogEvent>(sql`
    select ${log.columns} from events
    where ${isAbout(subjects, deletionSeed)} and ${eventProperty('entity')} = ${table}`)
  return rows.map(log.parse).sort((one, other) => one.position - other.position)
}

/** Returns the newest event of `table` in which a row has `value` as its id or its name, before or after. */
export async function findNewest(
  log: ChangeLog,
  table: string,
  column: string,
  value: string,
): Promise<LoggedChange | undefined> {
  let { head: until } = await log.ends()
  for (let width = firstWindow; until > 0; until -= width, width *= windowGrowth) {
    // The offset keeps Postgres from parsing the bodies that follow the first match.
    const [row] = await selectAbout<LogEvent>(
      log,
      [value],
      { after: until - width, until },
      (condition) => sql`
      select ${eventColumns} from (
        select * from events where ${condition} and ${eventProperty('entity')} = ${table} order by position desc offset 0
      ) sorted
      where ${value} in (body::jsonb -> 'old' ->> ${column}, body::jsonb -> 'new' ->> ${column}) limit 1`,
    )
    if (row) return log.parse(row)
  }
  return undefined
}

/** The rejections of one plugin on one route, and the part of the log in which their cause may lie. */
export interface RejectionOrigin {
  readonly route: string
  readonly service: string | null
  readonly plugin: string | null
  readonly hasConsumer: boolean
  /** Null unless most of the rejections are of one consumer. */
  readonly consumer: string | null
  readonly sinceMs: number
  readonly until: Position
}

/**
 * Returns the last change to the route, to the plugin where it applies to the route, or to the consumer and
 * its credentials. New tags and new credentials cannot cause rejections. The route's creation ends the
 * search, since the route accepted requests after it.
 */
export async function findPrecedingChange(
  log: ChangeLog,
  { route, service, plugin, hasConsumer, consumer, sinceMs, until }: RejectionOrigin,
): Promise<PrecedingChange | undefined> {
  const after = Math.max(until - pageLimits.searchedMax, (await log.positionAt(sinceMs)) ?? 0)
  // The subject index lacks the name of a plugin that has an instance name, so the bodies are searched.
  const mentions = [route, plugin, consumer].map((subject) => sql`strpos(body, ${subject}) > 0`)
  const condition = sql`${isWithin({ after, until })} and (${sql.join(mentions, sql` or `)})`
  const isFor = (column: string, id: string | null) =>
    sql`coalesce(image ->> ${column} = ${id}, image ->> ${column} is null)`
  const contentOf = (image: string) => sql`nullif(change -> ${image}::text, 'null') - 'tags' - 'updated_at'`
  const [found] = await log.select<PrecedingChange & { isCreation: boolean }>(sql`
      select ${lastOfEvent} as position, (change ->> 'at')::bigint as at, change ->> 'actor' as actor,
        change ->> 'entity' as entity, change ->> 'operation' as operation, "isCreation"
      from (select position, first, body::jsonb as change from events where ${condition} offset 0) event,
        lateral (values (change -> 'old'), (change -> 'new')) images(image),
        lateral (select image ->> 'id' = ${route} and change ->> 'operation' = 'create' as "isCreation") flags
      where ${contentOf('old')} is distinct from ${contentOf('new')} and case when change ->> 'entity' = ${gatewayTables.plugins.name}
        then image ->> 'name' = ${plugin} and ${isFor('route', route)} and ${isFor('service', service)}
          and ${isFor('consumer', consumer)} and (${hasConsumer} or image ->> 'consumer_group' is null)
          and image ->> 'enabled' = 'true'
        when change ->> 'operation' = 'create' and change ->> 'entity' !~ '(acls|consumer_group_consumers)$'
        then "isCreation"
        else image ->> 'id' in (${route}, ${consumer}) or image ->> 'consumer' = ${consumer} end
      order by first desc, "isCreation" desc, event.position limit 1`)
  if (!found || found.isCreation) return undefined
  const { isCreation: _, ...change } = found
  return change
}

/** Returns the actors of the entire log whose name contains `part`, case-insensitive. */
export async function listActors(log: ChangeLog, part: string): Promise<string[]> {
  const { oldest, head } = await log.ends()
  const actors = new Set<string>()
  for (let after = oldest; after < head; after += pageLimits.searchedMax) {
    const window = { after, until: after + pageLimits.searchedMax }
    const rows = await log.select<{ actor: string }>(sql`
      select distinct ${eventProperty('actor')} as actor from events
      where ${isWithin(window)} and position = first and ${hasInActor(part)}`)
    for (const { actor } of rows) actors.add(actor)
  }
  return [...actors]
}

/**
 * Returns the events of some tables in a window, oldest first.
 * @param consumers  if given, an event must write one of these consumers, or change or delete a row of one
 */
export async function readTables(
  log: ChangeLog,
  tables: readonly string[],
  { after, until }: Window,
  consumers?: readonly string[],
): Promise<TableEvent[]> {
  const owner = sql`coalesce(body::jsonb #>> '{old,consumer}', body::jsonb #>> '{new,id}')`
  const isOfTables = sql`${eventProperty('entity')} = any(${tables}::text[])`
  // The `case` keeps Postgres from parsing the events of other tables.
  const isWanted = consumers
    ? sql`case when ${isOfTables} then ${owner} in (select unnest(${consumers}::text[])) end`
    : isOfTables
  const events: TableEvent[] = []
  for (let start = after; start < until; start += scanBatchSize) {
    const window = { after: start, until: Math.min(until, start + scanBatchSize) }
    const rows = await log.select<LogEvent & { last: Position }>(sql`
      with found as (
        select * from events where ${isWithin(window)} and ${isWanted}
      ), ends as materialized (
        select first as start, ${lastOfEvent} as last from (select distinct first from found) event
      )
      select ${log.columns}, last from found join ends on start = first order by position`)
    events.push(...rows.map((row) => ({ ...log.parse(row), change: row.last })))
  }
  return events
}

/**
 * Runs a query with the condition that selects a window's events about one of `subjects`. Postgres combines
 * the position index with the subject index, which only pays off for a narrow window. For a wide one,
 * `position + 0` prevents use of the position index.
 */
function selectAbout<Row>(
  log: ChangeLog,
  subjects: readonly string[],
  window: Window,
  queryOf: (condition: RawBuilder<unknown>) => RawBuilder<unknown>,
): Promise<Row[]> {
  const isWide = window.until - window.after > narrowWindowMax
  const query = queryOf(
    sql`${isAbout(subjects)} and ${isWithin(window, isWide ? sql`position + 0` : sql`position`)}`,
  )
  return isWide ? log.selectMany(query) : log.select(query)
}

function isWithin({ after, until }: Window, position = sql`position`): RawBuilder<unknown> {
  return sql`${position} > ${after} and ${position} <= ${until}`
}

function conditionOf({
  tables,
  showsActivations,
  rowId,
  actor,
  actors,
  hiddenActors,
  tags,
}: ChangeSearch): RawBuilder<unknown> {
  const hasTags = (image: string) => sql`body::jsonb -> ${image} -> 'tags' @> ${JSON.stringify(tags)}::jsonb`
  const idOf = (image: string) => sql`body::jsonb -> ${image} ->> 'id'`
  const isActivation = showsActivations ? sql`body::jsonb -> 'new' -> 'key' is not null` : sql`false`
  const conditions = [
    sql`${eventProperty('entity')} = any(${[...tables, 'log']}::text[])`,
    sql`case when ${eventProperty('entity')} = 'log' then ${isActivation} else true end`,
    sql`${eventProperty('actor')} <> all(${hiddenActors}::text[])`,
    ...(rowId === undefined ? [] : [sql`${rowId} in (${idOf('old')}, ${idOf('new')})`]),
    ...(actor === undefined ? [] : [hasInActor(actor)]),
    ...(actors === undefined ? [] : [sql`${eventProperty('actor')} = any(${actors}::text[])`]),
    ...(tags.length > 0 ? [sql`(${hasTags('old')} or ${hasTags('new')})`] : []),
  ]
  return sql.join(conditions, sql` and `)
}

function hasInActor(part: string): RawBuilder<unknown> {
  return sql`strpos(lower(${eventProperty('actor')}), lower(${part})) > 0`
}

function isAbout(subjects: readonly string[], seed = 0): RawBuilder<unknown> {
  return sql`event_subjects(body) && array(select hashtextextended(unnest(${subjects}::text[]), ${seed}))`
}

/**
 * Selects a string property of an event, or '' for null, without parsing the rest of its JSON. These
 * properties come after the old and new rows, so the last occurrence of the name is the event's own.
 */
function eventProperty(name: 'actor' | 'entity'): RawBuilder<unknown> {
  const rest = sql`split_part(body, ${sql.lit(`"${name}": `)}, -1)`
  // The name of a table has no character that JSON escapes, while a person's name can have any.
  if (name === 'entity') return sql`split_part(${rest}, '"', 2)`
  return sql`coalesce(substring(${rest} from ${jsonString})::jsonb #>> '{}', '')`
}

const jsonString = String.raw`^"(?:[^"\\]|\\.)*"`
