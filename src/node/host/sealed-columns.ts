// Derives from the table declarations which columns are sealed (encrypted with the keyring). There is no
// hand-written list, so no column can be forgotten.
import type { SealedColumns, SealedKind } from '../../datastore/postgres/sealing.ts'
import { kong08Plugins } from '../../kong08/plugins/plugins.ts'
import { columnsForReaders } from '../../model/secrets/masked-table.ts'
import type { Table } from '../../model/tables/define.ts'
import { holdsSecret } from '../../model/tables/masks.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'
import { entitiesOf } from './plugins.ts'

/** @param plugins  for APIs: shipped and custom ones */
export function sealedColumnsOf(plugins: readonly Plugin[]): SealedColumns {
  const shipped = new Set(entitiesOf(kong08Plugins))
  const tables = entitiesOf(plugins).flatMap((table) => {
    const columns =
      shipped.has(table) && 'id' in table.fields ? maskedColumns(table) : secretStringColumns(table)
    const kinds = columns.map((column) => [column, kindOf(table, column)] as const)
    return kinds.length > 0 ? [[table.name, Object.fromEntries(kinds)] as const] : []
  })
  return { ...Object.fromEntries(tables), cluster: { secret: 'value' } }
}

/** Returns the columns that are masked for a read-only token, entirely or in part. */
function maskedColumns(table: Table): string[] {
  const fields = columnsForReaders(table)
  // The masks of a plugin's or a vault's `config` depend on the row.
  return Object.keys(fields).filter((column) => holdsSecret(fields[column]) || fields[column]?.fields)
}

/**
 * Returns only the string and URL columns that hold secrets. A custom plugin may query its other columns in
 * SQL, so they must stay unencrypted. The same goes for the counter tables, which have no id.
 */
function secretStringColumns({ fields }: Table): string[] {
  return Object.entries(fields)
    .filter(([, field]) => ['string', 'url'].includes(field.type) && holdsSecret(field))
    .map(([column]) => column)
}

function kindOf({ fields, lookups, alias }: Table, column: string): SealedKind {
  const isKey = fields[column]?.unique || alias === column || lookups.some(({ by }) => by.includes(column))
  return isKey ? 'key' : 'value'
}
