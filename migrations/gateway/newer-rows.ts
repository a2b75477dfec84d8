// Builds migrations that keep older nodes away from some rows of a table (0002_required_versions.ts). The
// rows are a view, which is listed in `required_versions` as a table is.
//
// Rows that exist already add no requirement: the nodes that have stored them must be able to restart during
// the upgrade.
import { type Kysely, sql } from 'kysely'

export interface NewerRows {
  /** The first version that serves the rows. */
  readonly version: string
  readonly table: string
  /** The column that the view shows. Default: `id`. */
  readonly key?: string
  /** Names the view and the triggers. */
  readonly view: string
  /** Completes "nodes with a version before … cannot serve". */
  readonly subject: string
  /** Returns the SQL condition for such a row, given the name of the row. */
  readonly condition: (row: string) => string
  /** The SQL condition for an update that needs the version. Default: the row begins to meet `condition`. */
  readonly entering?: string
}

export async function requireVersion(db: Kysely<unknown>, rows: NewerRows): Promise<void> {
  const { version, table, key = 'id', view, condition } = rows
  await sql.raw(`create view ${view} as select ${key} from ${table} where ${condition(table)}`).execute(db)
  await sql`insert into required_versions values (${view}, ${version})`.execute(db)
  await createTriggers(db, rows)
}

export async function createTriggers(db: Kysely<unknown>, rows: NewerRows): Promise<void> {
  const { version, table, view, subject, condition } = rows
  const [was, is] = ['old', 'new'].map((row) => `coalesce(${condition(row)}, false)`)
  const [adding, removing] = [`'${version}', '${subject}'`, `'${version}'`]
  const triggers = [
    ['insert', 'insert', is, adding],
    ['enter', 'update', rows.entering ?? `${is} and not ${was}`, adding],
    ['leave', 'update', `${was} and not ${is}`, removing],
    ['delete', 'delete', was, removing],
  ]
  for (const [suffix, operation, when, values] of triggers) {
    const trigger = `create constraint trigger require_${view}_${suffix} after ${operation} on ${table}
      deferrable initially deferred for each row when (${when}) execute function require_version(${values})`
    await sql.raw(trigger).execute(db)
  }
}

export async function dropRequirement(db: Kysely<unknown>, rows: NewerRows): Promise<void> {
  await dropTriggers(db, rows)
  await sql`delete from required_versions where name = ${rows.view}`.execute(db)
  await sql`drop view ${sql.table(rows.view)}`.execute(db)
}

export async function dropTriggers(db: Kysely<unknown>, { table, view }: NewerRows): Promise<void> {
  for (const suffix of ['insert', 'enter', 'leave', 'delete'])
    await sql.raw(`drop trigger require_${view}_${suffix} on ${table}`).execute(db)
}
