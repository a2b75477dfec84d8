// Kong 3's Admin API on its own port.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { ChangeLog } from '../../../src/admin/history/change-log.ts'
import { createGatewayAdmin, type GatewayAdminOptions } from '../../../src/admin/kong3/admin.ts'
import { EventStreams } from '../../../src/admin/server/event-streams.ts'
import { Redaction } from '../../../src/admin/server/redaction.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { migrateUp } from '../../../src/datastore/postgres/migrate.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { PostgresRowSearch } from '../../../src/datastore/rows/row-search.ts'
import { migrationModules } from '../../../src/node/host/datastore.ts'
import type { Plugin } from '../../../src/plugins/api/plugin.ts'
import { storedEntities } from '../../../src/plugins/shipped/plugins.ts'
import { standaloneAdminOptions } from '../../../src/testing/standalone-admin.ts'
import { testDatabase } from '../datastore/postgres.ts'
import { openDatabase } from '../event-log/log.ts'
import { nextEvent } from '../wait.ts'

export interface GatewayAdmin {
  readonly origin: string
  stop(): Promise<void>
}

/** On a busy machine, several new connections at once take longer than the default allows. */
export const patientDatabase = { connectTimeoutMs: 60_000, queryTimeoutMs: 60_000 }

type Options = Pick<GatewayAdminOptions, 'store' | 'plugins'> & Partial<GatewayAdminOptions>

export async function startGatewayAdmin(
  options: Options,
): Promise<GatewayAdmin & { readonly options: GatewayAdminOptions }> {
  const all = {
    ...standaloneAdminOptions,
    streams: new EventStreams(standaloneAdminOptions),
    nodeId: '5b1f3c1e-8a2d-4f7e-9c3b-0d1e2f3a4b5c',
    redaction: new Redaction(storedEntities),
    ...options,
  }
  const server = createServer(createGatewayAdmin(all).callback()).listen(0, '127.0.0.1')
  await nextEvent(server, 'listening')
  return {
    options: all,
    origin: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async stop() {
      server.closeAllConnections()
      server.close()
      await nextEvent(server, 'close')
    },
  }
}

/**
 * On its own database.
 * @param custom  plugins whose migrations run, too
 */
export async function startGatewayAdminOnPostgres(
  options: Omit<Options, 'store'>,
  custom: readonly Plugin[] = [],
): Promise<GatewayAdmin & { readonly store: PostgresStore }> {
  const test = await testDatabase()
  const database = openDatabase(test, patientDatabase)
  await migrateUp(database.primary, migrationModules(custom), systemClock)
  const store = new PostgresStore(database)
  const admin = await startGatewayAdmin({
    ...options,
    store,
    rowSearch: new PostgresRowSearch(database),
    changeLog: new ChangeLog(database),
  })
  return {
    ...admin,
    store,
    async stop() {
      await admin.stop()
      await database.stop()
      await test.drop()
    },
  }
}
