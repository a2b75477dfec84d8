// Limits a table scan to the rows of certain owners (the entities, such as consumers, that other rows belong
// to). The owners' ids are stored in a transaction-local setting, from which the cursors of all tables read
// them.

import { type RawBuilder, sql } from 'kysely'
import type { ReadBatch } from '../postgres/database.ts'
import type { Sealing } from '../postgres/sealing.ts'
import { hasTags } from './postgres-reader.ts'
import type { OwnerSearch } from './store.ts'

/** The capitals that `upperCaseFor` does not produce, such as İ, ẞ and the Kelvin sign. */
const irregularCapitals = String.raw`[\u0130\u0178\u01c5\u01c8\u01cb\u01f2\u03f4\u1e9e\u1f88-\u1ffc\u2126\u212a\u212b]`

/** With more matches, it is faster to read entire tables, and sorting could exceed the statement timeout. */
const matchesMax = 200_000

export const selectedOwners = sql`(select unnest(current_setting('troop.owners')::uuid[]))`

/** Fills `selectedOwners`. Returns false if the searches match too many rows. */
export async function selectOwners(
  read: ReadBatch,
  searches: readonly OwnerSearch[],
  sealing: Sealing,
): Promise<boolean> {
  const queries = [sql`select null::uuid where false`, ...searches.map((search) => queryOf(search, sealing))]
  const [[found] = []] = await read([
    sql`
      select count(*) < ${sql.lit(matchesMax)} as "isWhole",
        set_config('troop.owners', coalesce(array_agg(distinct id), '{}')::text, true) is null
      from (${sql.join(queries, sql` union all `)} limit ${sql.lit(matchesMax)}) owners(id)`,
  ])
  return (found as { isWhole: boolean }).isWhole
}

function queryOf({ entity, owner, tags, among }: OwnerSearch, sealing: Sealing): RawBuilder<unknown> {
  const [table, id] = [sql.table(entity.name), sql.ref(`entity.${owner}`)]
  const owners = sql`select ${id} from ${table} entity where ${id} is not null`
  if (!among) return sql`${owners} and ${hasTags(tags && { every: tags })}`
  const [storedValue, wantedValue] = [sql.ref(`entity.${among.column}`), sql.ref(`wanted.${among.column}`)]
  // The values can be secrets, so they are parameters, which Postgres keeps out of its log of failed queries.
  const records = among.values.map((value) => sealing.sealFilter(entity.name, { [among.column]: value }))
  const wanted = sql`jsonb_populate_recordset(null::${table}, ${JSON.stringify(records)}::jsonb) wanted`
  if (among.match === 'sample')
    return sql`select (${owners} and ${storedValue} = ${wantedValue} limit 1) from ${wanted}`
  if (among.match === 'any-case') {
    const upper = upperCaseFor(among.values.join(''))
    const isSame = sql`${upper(storedValue)} in (select ${upper(wantedValue)} from ${wanted})`
    return sql`${owners} and (${isSame} or ${storedValue} ~ ${irregularCapitals})`
  }
  const orUnset = among.values.includes(null) ? sql`or ${storedValue} is null` : sql``
  return sql`${owners} and (${storedValue} in (select ${wantedValue} from ${wanted}) ${orUnset})`
}

/**
 * Returns a conversion to upper case that covers the letters of `text`. Beyond ASCII, the result of Postgres'
 * own `upper` depends on the locale of the database.
 */
function upperCaseFor(text: string): (value: RawBuilder<unknown>) => RawBuilder<unknown> {
  // A sigma has two forms in lower case. A database in LATIN1 would reject the capitals of ÿ and µ.
  const letters = new Set(text.replace(/[σς]/, 'σς').replace(/[ÿµ]/g, ''))
  const lower = [...letters].filter((letter) => /^\P{ASCII}$/u.test(letter.toUpperCase()))
  const upper = lower.map((letter) => letter.toUpperCase())
  return (value) => sql`translate(upper(${value} collate "C"), ${lower.join('')}, ${upper.join('')})`
}
