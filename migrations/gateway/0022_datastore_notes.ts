// The table of src/datastore/postgres/notes.ts. Its rows have no events, since no node caches them.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  // `pg_restore --clean` of an older dump leaves the table behind, with notes about the replaced rows.
  await sql`drop table if exists datastore_notes`.execute(db)
  await sql`
    create table datastore_notes (
      name text primary key,
      at timestamptz not null default clock_timestamp(),
      detail jsonb not null default '{}'
    )`.execute(db)
  await copyGrants(db)
}

export async function down(db: Kysely<unknown>): Promise<void> {
  await sql`drop table datastore_notes`.execute(db)
}

/** Gives each role the rights that it has on `nodes`, so that nodes and backups need no new grant. */
async function copyGrants(db: Kysely<unknown>): Promise<void> {
  const grants = sql<{ statement: string }>`
    select format('grant %s on datastore_notes to %s', string_agg(privilege_type, ', '),
      case grantee when 0 then 'public' else grantee::regrole::text end) as statement
    from pg_class, aclexplode(coalesce(relacl, acldefault('r', relowner)))
    where oid = 'nodes'::regclass and pg_get_userbyid(grantee) <> current_user group by grantee`
  for (const { statement } of (await grants.execute(db)).rows) await sql.raw(statement).execute(db)
}
