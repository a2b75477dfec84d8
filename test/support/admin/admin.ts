// Kong 0.8's Admin API on its own port.

import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { EventStreams } from '../../../src/admin/server/event-streams.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { isObject, type JsonObject } from '../../../src/base/json.ts'
import { migrateUp, ownModules } from '../../../src/datastore/postgres/migrate.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import type { Store } from '../../../src/datastore/rows/store.ts'
import { createKong08Admin, type Kong08AdminOptions } from '../../../src/kong08/admin/admin.ts'
import { keyAuth } from '../../../src/kong08/plugins/key-auth.ts'
import { rateLimiting } from '../../../src/kong08/plugins/rate-limiting.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { standaloneAdminOptions } from '../../../src/testing/standalone-admin.ts'
import { type TestDatabase, testDatabase } from '../datastore/postgres.ts'
import { openDatabase } from '../event-log/log.ts'
import { nextEvent } from '../wait.ts'
import { patientDatabase } from './gateway-admin.ts'
import { type AdminClient, clientOf, type Reply } from './test-admin.ts'

export type { Reply }

export interface TestAdmin extends AdminClient {
  readonly options: Kong08AdminOptions
}

/** Kong 0.8's specs send every body in both encodings. */
export const encodings = ['form', 'json'] as const
export type Encoding = (typeof encodings)[number]

/** Encodes `body`. A form gets dotted names, and lists as comma-separated text. */
export function sendAs(
  admin: TestAdmin,
  encoding: Encoding,
): (method: string, path: string, body: JsonObject) => Promise<Reply> {
  return (method, path, body) =>
    encoding === 'json' ? admin.json(method, path, body) : admin.form(method, path, flattened(body))
}

/** Flattens `body` into form fields. */
export function flattened(body: JsonObject, prefix = ''): Record<string, string> {
  const fields = Object.entries(body).map(([name, value]) =>
    isObject(value) ? flattened(value, `${prefix}${name}.`) : { [prefix + name]: String(value) },
  )
  return Object.assign({}, ...fields)
}

export async function startAdmin(
  store: Store,
  options: Partial<Kong08AdminOptions> = {},
): Promise<TestAdmin> {
  const given = { ...standaloneAdminOptions, store, ...options }
  const all = { streams: new EventStreams(given), ...given }
  const app = createKong08Admin(all)
  const server = createServer(app.callback())
  server.listen(0, '127.0.0.1')
  await nextEvent(server, 'listening')
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const stop = async () => {
    server.closeAllConnections()
    server.close()
    await nextEvent(server, 'close')
  }
  return { ...clientOf({ origin, stop }), options: all }
}

/** Starts an Admin API on its own database, with the sample plugins. */
export async function startAdminOnPostgres(
  options: Partial<Kong08AdminOptions> = {},
): Promise<TestAdmin & { readonly test: TestDatabase; readonly published: number[] }> {
  const test = await testDatabase()
  const database = openDatabase(test, patientDatabase)
  await migrateUp(database.primary, [...ownModules, ...(options.plugins ?? [keyAuth])], systemClock)
  const published: number[] = []
  const admin = await startAdmin(new PostgresStore(database), {
    plugins: samplePlugins,
    publish: async ({ stamp }) => {
      published.push(stamp.position)
      return { applied: 1, of: 1, lagging: [] }
    },
    ...options,
  })
  return {
    ...admin,
    test,
    published,
    async stop() {
      await admin.stop()
      await database.stop()
      await test.drop()
    },
  }
}

/** Plugins without phases, whose configurations cover all kinds of fields. */
const idle = { phases: {} }

export const samplePlugins = [
  keyAuth,
  rateLimiting,
  definePlugin({
    ...idle,
    name: 'ip-restriction',
    config: { whitelist: { type: 'array' }, blacklist: { type: 'array' } },
  }),
  definePlugin({
    ...idle,
    name: 'request-transformer',
    config: {
      add: {
        type: 'table',
        fields: { headers: { type: 'array', default: [] }, form: { type: 'array', default: [] } },
      },
    },
  }),
  definePlugin({
    ...idle,
    name: 'response-ratelimiting',
    config: {
      limits: {
        type: 'table',
        required: true,
        each: { second: { type: 'number' }, minute: { type: 'number' } },
      },
    },
  }),
  definePlugin({
    ...idle,
    name: 'http-log',
    config: {
      http_endpoint: { type: 'url', required: true },
      method: { type: 'string', default: 'POST', enum: ['POST', 'PUT', 'PATCH'] },
    },
  }),
]
