import { type RawBuilder, sql } from 'kysely'
import type { Table } from '../../model/tables/define.ts'

/**
 * Returns a condition for expired rows, by the server's clock; null if the entity does not expire. Entities
 * whose changes go to the event log store ms since 1970, others a `timestamptz`. The statement's time is
 * constant, so an index can be used.
 *
 * @param table  alias, if the query has several tables
 */
export function isExpired({ expires, logged }: Table, table?: string): RawBuilder<boolean | null> {
  if (expires === undefined) return sql<null>`null::boolean`
  const now =
    logged === false
      ? sql`statement_timestamp()`
      : sql`(extract(epoch from statement_timestamp()) * 1000)::bigint`
  return sql<boolean | null>`${sql.ref(table ? `${table}.${expires}` : expires)} < ${now}`
}
