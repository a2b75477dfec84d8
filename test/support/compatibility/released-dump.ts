// The stored database of each release, with that release's own responses for it. store-dump.ts writes both.
import { globSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import type { JsonObject } from '../../../src/base/json.ts'
import { isOlderVersion } from '../../../src/base/version-order.ts'
import type { TestDatabase } from '../datastore/postgres.ts'
import { testKey } from '../node/keyring.ts'
import { root } from '../sources.ts'

/** The lists that a release returned, by path, from each of its two Admin APIs. */
export type RecordedLists = Record<'ask' | 'askGateway', Record<string, JsonObject[]>>

export const releasedVersions = globSync(dumpPath('*', 'sql'))
  .map((path) => basename(path, '.sql.gz'))
  .sort((one, other) => (isOlderVersion(one, other) ? -1 : 1))

/** The active key of each release that has a keyring. */
export const dumpKey = testKey('dump')

/** The key `lasting` has used this much of its yearly limit. */
export const quota = { limit: 5, used: 2 }

/** A year is the longest window of a limit, so the stored counts would otherwise expire. */
const moveCountsToThisYear = `update ratelimiting_metrics
  set windows[6] = date_trunc('year', now(), 'UTC'), expires_at = now() + interval '1 year'`

/** Returns what the release could store. */
export function featuresOf(version: string) {
  const since = (first: string) => !isOlderVersion(version, first)
  return {
    hasRoutes: since('0.2.0'),
    hasHistory: since('0.3.0'),
    hasCustomRouteCredentials: since('0.3.0'),
    hasGroups: since('0.4.0'),
    hasKeyring: since('0.5.0'),
  }
}

export function dumpPath(version: string, format: 'sql' | 'json'): string {
  return join(root, 'test/support/compatibility/dumps', `${version}.${format}.gz`)
}

export async function readRecordedLists(version: string): Promise<RecordedLists> {
  return JSON.parse(await readDump(version, 'json'))
}

/** Replaces the contents of `database`. */
export async function restoreDump(version: string, database: TestDatabase): Promise<void> {
  await database.query(`
    drop schema public cascade;
    create schema public;
    ${await readDump(version, 'sql')};
    reset all;
    ${moveCountsToThisYear}`)
}

async function readDump(version: string, format: 'sql' | 'json'): Promise<string> {
  return gunzipSync(await readFile(dumpPath(version, format))).toString()
}
