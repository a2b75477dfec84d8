// Lets a refresh token keep its scopes when an application requests an access token with fewer (RFC 6749, 6).
import { type Kysely, sql } from 'kysely'

export async function up(db: Kysely<unknown>): Promise<void> {
  await sql`alter table gateway_oauth2_tokens add column if not exists refresh_scope text`.execute(db)
}
