// Compares host names as ASCII (RFC 9110, 4.2.3). `lower` uses the database's collation, and in Turkish, `I`
// is the capital of another letter.
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  // The old index stays if the table already contains duplicate hosts.
  await sql`
    do $$ begin
      if lower('I') <> 'i' then
        drop index apis_request_host_key;
        create unique index apis_request_host_key on apis (lower(request_host collate "C"));
      end if;
    exception when unique_violation then
      raise warning 'apis have the same request_host: %', sqlerrm;
    end $$`.execute(db)
}
