// Notes are named markers in the table `datastore_notes`. They record where the configuration came from, or
// why the datastore should have one although it is empty (an "expectation"): nodes of another cluster have
// connected to it, or an import was rejected.
import { type RawBuilder, sql } from 'kysely'
import type { Clock } from '../../base/clock.ts'
import { isAgreed } from './agreement.ts'
import { type AnyDatabase, queryOneRow } from './migration-session.ts'

const expectations = ['other-cluster', 'import-refused'] as const

/** A note that gives nodes a reason to expect a configuration. */
export type Expectation = (typeof expectations)[number]

/** The names are stored, so the list only ever grows. */
export type NoteName = Expectation | 'imported' | 'dropped-nodes'

/** Access to the stored expectations, for a running node. */
export interface Notes {
  readonly read: () => Promise<readonly Expectation[]>
  /** Bypasses the gate, the check before each statement that rejects a datastore of another cluster. */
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

/** The datastore has no configuration, and no operator has confirmed that it may be empty. */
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

/**
 * Nodes of another cluster switch to a datastore once it has routes, so their note is deleted at that point.
 */
export async function forgetOtherCluster(db: AnyDatabase): Promise<void> {
  await sql`delete from datastore_notes where name = 'other-cluster' and ${hasRoutes}`.execute(db)
}

/** Returns no notes once an operator has confirmed that the datastore may be empty. */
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
  while ((await queryOneRow(db, query)).isEarly) await clock.sleep(noticePollMs)
}
