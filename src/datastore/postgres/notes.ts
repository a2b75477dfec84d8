// Notes in the datastore say where its configuration came from, or why it should have one.
import { type RawBuilder, sql } from 'kysely'
import type { Clock } from '../../base/clock.ts'
import { isAgreed } from './agreement.ts'
import { type AnyDatabase, one } from './migration-session.ts'

const expectations = ['other-cluster', 'import-refused'] as const

/** A note that gives nodes a reason to expect a configuration. */
export type Expectation = (typeof expectations)[number]

/** The names are stored, so the list only ever grows. */
export type NoteName = Expectation | 'imported' | 'dropped-nodes'

/** Access to the stored expectations, for a running node. */
export interface Notes {
  readonly read: () => Promise<readonly Expectation[]>
  /** Writes past the gate, which refuses the datastore of another cluster. */
  readonly noteOtherCluster: () => Promise<void>
  readonly forgetOtherCluster: () => Promise<void>
}

export function postgresNotes(database: Readonly<Record<'primary' | 'ungated', AnyDatabase>>): Notes {
  return {
    read: () => readExpectations(database.primary),
    noteOtherCluster: () => noteExpectation(database.ungated, 'other-cluster'),
    forgetOtherCluster: () => forgetOtherCluster(database.primary),
  }
}

/**
 * The time that nodes of another cluster get to leave their note in new tables. They inspect a datastore that
 * they cannot use every 250 ms (event-log/head-poller.ts).
 */
const noticeMs = 2000
const noticePollMs = 100

export const hasRoutes = sql<boolean>`exists (select from gateway_routes union all select from apis)`

/** The datastore has no configuration, and nobody has agreed to that. */
const isUndecided = sql<boolean>`not (${hasRoutes} or ${isAgreed})`

export function hasNote(name: NoteName): RawBuilder<boolean> {
  return sql`exists (select from datastore_notes where name = ${name})`
}

/**
 * Leaves the note, unless the datastore has routes or may be empty. A new note comes with a `reset` event,
 * after which running nodes read the notes again.
 */
export async function noteExpectation(db: AnyDatabase, name: Expectation): Promise<void> {
  const insertion = sql`
    with added as (
      insert into datastore_notes (name) select ${name} where ${isUndecided} on conflict do nothing returning 1
    )
    select append_event('log', 'reset', null, null, 1) from added`
  const transaction = db.transaction().setIsolationLevel('read committed')
  await transaction.execute((trx) => insertion.execute(trx))
}

/** The nodes of another cluster follow a datastore with routes, so their note must not outlast that. */
export async function forgetOtherCluster(db: AnyDatabase): Promise<void> {
  await sql`delete from datastore_notes where name = 'other-cluster' and ${hasRoutes}`.execute(db)
}

/** Returns no notes once a person has agreed to an empty datastore. */
export async function readExpectations(db: AnyDatabase): Promise<Expectation[]> {
  const notes = sql<{ name: string }>`select name from datastore_notes where not ${isAgreed}`
  const { rows } = await notes.execute(db)
  return expectations.filter((expectation) => rows.some(({ name }) => name === expectation))
}

/**
 * Waits until the nodes of another cluster have had time to find new, empty tables. Their sessions would not
 * show whether such nodes exist, since a pooler shares them.
 */
export async function waitForOtherCluster(db: AnyDatabase, clock: Clock): Promise<void> {
  const query = sql<{ isEarly: boolean }>`
    select ${isUndecided} and not ${hasNote('other-cluster')} and exists (
      select from migrations_core_gateway where name = '0022_datastore_notes'
        and clock_timestamp() - "timestamp"::timestamptz between interval '0' and ${noticeMs} * interval '1 ms'
    ) as "isEarly"`
  while ((await one(db, query)).isEarly) await clock.sleep(noticePollMs)
}
