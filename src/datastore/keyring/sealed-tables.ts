// Looks up the columns to seal (encrypt) in the Postgres system catalog.
import { type Kysely, sql } from 'kysely'
import type { SealedColumns, SealedKind } from '../postgres/sealing.ts'
import type { Tables } from '../postgres/tables.ts'
import { ActivationRefused } from './errors.ts'

export interface SealedTable {
  readonly name: string
  readonly kinds: Readonly<Record<string, SealedKind>>
  /** The type of each sealed column. */
  readonly types: Readonly<Record<string, string>>
  readonly hasId: boolean
}

interface Column {
  readonly table: string
  readonly column: string
  readonly type: string
  readonly isIndexed: boolean
}

/** A sealed value is longer than the plaintext, so a type with a length limit is not suitable. */
const sealableTypes = ['text', 'character varying', 'jsonb']

/**
 * Returns the union of the lists, without the tables and columns that an operator has dropped.
 * @throws {ActivationRefused} if the type of a column cannot hold a sealed value
 */
export async function findTables(
  db: Kysely<Tables>,
  lists: readonly SealedColumns[],
): Promise<SealedTable[]> {
  const names = [...new Set(lists.flatMap((list) => Object.keys(list)))].sort()
  const { rows } = await sql<Column>`
    select name as "table", attname::text as "column", format_type(atttypid, atttypmod) as type,
      exists (select from pg_index where indrelid = attrelid and attnum = any(indkey)) as "isIndexed"
    from unnest(${names}::text[]) name join pg_attribute on attrelid = to_regclass(quote_ident(name))
    where attnum > 0 and not attisdropped order by name, attnum`.execute(db)
  const kindsOf = ({ table, column }: Column) => lists.flatMap((list) => list[table]?.[column] ?? [])
  const kindOf = (column: Column): SealedKind =>
    column.type !== 'jsonb' && (column.isIndexed || kindsOf(column).includes('key')) ? 'key' : 'value'
  return [...Map.groupBy(rows, ({ table }) => table)].flatMap(([name, all]) => {
    const sealed = all.filter((column) => kindsOf(column).length > 0).map(requireSealable)
    const kinds = Object.fromEntries(sealed.map((one) => [one.column, kindOf(one)]))
    const types = Object.fromEntries(sealed.map(({ column, type }) => [column, type]))
    return sealed.length > 0 ? [{ name, kinds, types, hasId: all.some(({ column }) => column === 'id') }] : []
  })
}

export async function countRows(db: Kysely<Tables>, tables: readonly SealedTable[]): Promise<number> {
  const counts = tables.map(({ name }) => sql`(select count(*) from ${sql.id(name)})`)
  const query = sql<{ total: number }>`select (${sql.join([sql`0`, ...counts], sql` + `)})::bigint as total`
  return (await query.execute(db)).rows[0]?.total ?? 0
}

function requireSealable(found: Column): Column {
  const { table, column, type } = found
  if (sealableTypes.includes(type)) return found
  throw new ActivationRefused(
    `the secret ${table}.${column} has the type ${type}, which cannot hold a sealed value`,
    "change the column's type to text in a migration of the plugin that owns the table",
  )
}
