// Identifies the server and database that the cluster id, its secret and its nodes belong to. In a restored
// copy, they belong to the original.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`
    create table datastore_identity (
      one boolean primary key default true check (one),
      server text not null,
      database text not null
    )`.execute(db)
}
