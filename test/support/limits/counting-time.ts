// Cluster counters take their windows from the Postgres clock. A test that uses them would fail if an hour or
// a day ended between two of its requests.
import type { TestDatabase } from '../datastore/postgres.ts'

/**
 * Freezes the clock of the SQL function that counts calendar periods, by shadowing the built-in
 * `clock_timestamp`.\n@returns  a function that unfreezes the clock
 */
export async function freezeCountingTime(test: TestDatabase): Promise<() => Promise<unknown>> {
  await test.query(`
    create schema frozen;
    create function frozen.clock_timestamp() returns timestamptz return timestamptz '2024-01-15 12:34:56Z';
    alter function tally_periods set search_path = frozen, pg_catalog, public`)
  return () => test.query('drop schema frozen cascade')
}
