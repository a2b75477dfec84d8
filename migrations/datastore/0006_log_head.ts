// Makes `append_event` find the head of the log by its index. While the statistics show a log of a few
// events, Postgres prefers to scan it, and a session keeps that plan as the log grows. A transaction then
// takes time in the square of its rows, and all other writers wait for it.
import { type Kysely, sql } from 'kysely'

/** A later `create or replace` of the function must repeat the setting. */
export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`alter function append_event(text, text, jsonb, jsonb, int) set enable_seqscan = off`.execute(db)
}
