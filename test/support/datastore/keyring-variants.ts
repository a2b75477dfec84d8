// Runs a suite twice: as it is, and on a datastore that encrypts its secrets. Callers must see no difference.
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { prepareKeyring, readKeyring } from '../../../src/datastore/keyring/keyring.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { migrateUp } from '../../../src/datastore/postgres/migrate.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import { migrationModules } from '../../../src/node/host/datastore.ts'
import { sealedColumnsOf } from '../../../src/node/host/sealed-columns.ts'
import { patientDatabase } from '../admin/gateway-admin.ts'
import { openDatabase } from '../event-log/log.ts'
import { testKey } from '../node/keyring.ts'
import type { TestDatabase } from './postgres.ts'

export const variantKeys = [testKey('variant').text]

export function describeWithKeyring(title: string, suite: (keys: string[]) => void): void {
  describe(title, () => suite([]))
  describe(`${title}, with a keyring @slow`, () => suite(variantKeys))
}

/** Opens a new database as a node does, which activates the first key. */
export async function openWithKeys(test: TestDatabase, keyringKeys: readonly string[]): Promise<Database> {
  const database = openDatabase(test, { ...patientDatabase, keyringKeys })
  await migrateUp(database.primary, migrationModules([]), systemClock)
  await prepareKeyring(database, sealedColumnsOf(kong08Plugins))
  expect((await readKeyring(database)).active).to.equal(database.keyring.ids[0] ?? null)
  return database
}
