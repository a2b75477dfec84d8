// Creates the schema that `postgres.schema` names.
import { sql } from 'kysely'
import pg from 'pg'
import { DatastoreError, MigrationFailed } from './errors.ts'
import type { AnyDatabase } from './migration-session.ts'

/** unique_violation and duplicate_schema: another node has created it at the same time. */
const existsStates = ['23505', '42P06']

const insufficientPrivilege = '42501'

/**
 * Call it only if the schema is missing: the statement needs the right to create schemas in any case.
 * @throws {MigrationFailed} if the user lacks that right
 */
export async function createSchema(db: AnyDatabase, schema: string): Promise<void> {
  try {
    await sql`create schema ${sql.id(schema)}`.execute(db)
  } catch (cause) {
    const state = (cause instanceof DatastoreError && cause.sqlState) || ''
    if (existsStates.includes(state)) return
    if (state !== insufficientPrivilege) throw cause
    throw new MigrationFailed(`the user may neither use nor create the schema ${schema}`, {
      cause,
      hint: `as the owner of the database: create schema ${pg.escapeIdentifier(schema)} authorization <user>, or grant all on it`,
    })
  }
}
