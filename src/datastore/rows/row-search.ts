// Searches, sorts and counts rows for people who browse them. It reads entire tables, which takes some 10 ms
// for 10,000 rows.

import { type RawBuilder, sql } from 'kysely'
import type { Table } from '../../model/tables/define.ts'
import type { Database } from '../postgres/database.ts'
import type { Sealing } from '../postgres/sealing.ts'
import { hasTags, matches, matchesAny } from './postgres-reader.ts'
import { readInBatches } from './row-batches.ts'
import type { BatchedListing, RowSearch, SearchRequest, TagCounts } from './store.ts'

export class PostgresRowSearch implements RowSearch {
  readonly #database: Database

  constructor(database: Database) {
    this.#database = database
  }

  search(entity: Table, request: SearchRequest): Promise<BatchedListing> {
    const { ranked = [], sort, skipped, size } = request
    const order = sql`rank nulls last, sorted ${sql.raw(sort.isDescending ? 'desc' : 'asc')} nulls last, id`
    const filter = (sealing: Sealing) => conditionOf(sealing, entity, request)
    const select = (condition: RawBuilder<unknown>) => sql`
      with matching as materialized (
        select entity.id, rank, ${sql.ref(`entity.${sort.column}`)} as sorted
        from ${sql.table(entity.name)} entity left join unnest(${ranked}::uuid[]) with ordinality ranks(id, rank) using (id)
        where ${condition}
      )
      select (select count(*) from matching) as total,
        array(select id from matching order by ${order} limit ${size} offset ${skipped}) as ids`
    return readInBatches(this.#database, entity, { filter, select })
  }

  async countTags({ name }: Table, size: number): Promise<TagCounts> {
    const query = sql<{ tag: string; rows: number }>`
      select tag, count(*) as rows from ${sql.table(name)} entity, jsonb_array_elements_text(entity.tags) tag
      where jsonb_typeof(entity.tags) = 'array' group by tag order by rows desc, tag limit ${size}`
    return (await query.execute(this.#database.primary)).rows
  }
}

function conditionOf(sealing: Sealing, entity: Table, request: SearchRequest): RawBuilder<unknown> {
  const { where, tags, oneOf, words } = request
  const choices = Object.entries(oneOf).map(([name, ids]) => {
    const column = sql.ref(`entity.${name}`)
    return ids === null ? sql`${column} is null` : sql`${column} = any(${ids}::uuid[])`
  })
  // A sealed (encrypted) value is found only by an exact match.
  const { sealed = [], clear = [] } = Object.groupBy(request.columns, (column) =>
    sealing.isSealed(entity.name, column) ? 'sealed' : 'clear',
  )
  const found = words.map((word) => {
    const equalsSealedValue = matchesAny(
      sealing,
      entity,
      sealed.map((column) => ({ [column]: word })),
    )
    return sql`(${hasWord({ ...request, columns: clear }, word)} or ${equalsSealedValue})`
  })
  return sql.join([matches(sealing, entity, where), hasTags(tags), ...choices, ...found], sql` and `)
}

function hasWord({ columns, related, wordParts }: SearchRequest, word: string): RawBuilder<unknown> {
  // Columns have the collation "C", in which `lower` converts only ASCII letters.
  const contains = (text: RawBuilder<unknown>, part = word) =>
    sql`strpos(lower(${text} collate "default"), lower(${part})) > 0`
  const values = columns.map((column) => sql.ref(`entity.${column}`))
  const ownText = values.length > 0 ? sql`concat_ws(' ', ${sql.join(values)})` : sql`''`
  const inRelatedRows = related.map(
    ({ own, entity, other, column }) => sql`${sql.ref(`entity.${own}`)} in (
      select ${sql.ref(`other.${other}`)} from ${sql.table(entity.name)} other
      where ${contains(sql.ref(`other.${column}`))})`,
  )
  // Short words are part of many ids.
  const id = /^[\da-f-]{8,}$/i.test(word) ? [contains(sql`entity.id::text`)] : []
  const parts = Object.entries(wordParts?.get(word) ?? {}).map(([column, part]) =>
    contains(sql`${sql.ref(`entity.${column}`)}::text`, part),
  )
  const inParts = parts.length > 0 ? [sql`(${sql.join(parts, sql` and `)})`] : []
  return sql`(${sql.join([contains(ownText), ...id, ...inRelatedRows, ...inParts], sql` or `)})`
}
