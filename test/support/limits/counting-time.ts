// Cluster counters take their windows from the clock of Postgres. A test that counts by it would fail when an
// hour or a day ends between two of its requests.
import type { TestDatabase } from '../datastore/postgres.ts'

/**
 * Stops the time of the function that counts calendar periods, by a `clock_timestamp` that hides the built-in
 * one.
 * @returns  a function that lets the time run again
 */
export async function freezeCountingTime(test: TestDatabase): Promise<() => Promise<unknown>> {
  await test.query(`
    create schema frozen;
    create function frozen.clock_timestamp() returns timestamptz return timestamptz '2024-01-15 12:34:56Z';
    alter function tally_periods set search_path = frozen, pg_catalog, public`)
  return () => test.query('drop schema frozen cascade')
}
