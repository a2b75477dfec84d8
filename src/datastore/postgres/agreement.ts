// The marker that records an operator's agreement that nodes may serve a datastore without routes, even if
// they have served another cluster. It is a sequence rather than a row, since it must also exist after `troop
// migrations reset`, which leaves no table.
import { sql } from 'kysely'
import type { AnyDatabase } from './migration-session.ts'

export const isAgreed = sql<boolean>`to_regclass('troop_may_be_empty') is not null`

export async function recordAgreement(db: AnyDatabase): Promise<void> {
  await sql`create sequence if not exists troop_may_be_empty`.execute(db)
}
