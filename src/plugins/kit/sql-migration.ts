import type { Migration } from 'kysely/migration'

/** Returns a migration that runs SQL statements, each by itself. */
export function sqlMigration(...statements: readonly string[]): Migration {
  return {
    async up(db) {
      // Loaded on demand: workers import plugins, too, and Kysely would double their start time.
      const { sql } = await import('kysely')
      for (const statement of statements) await sql.raw(statement).execute(db)
    },
  }
}
