// An Admin API on its own port, with a client that sends requests like those of 0.8.

import { createServer, type IncomingMessage, request, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { AdminSetup } from '../../../src/admin/listeners/admin-server.ts'
import { EventStreams } from '../../../src/admin/server/event-streams.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { isObject, type Json, type JsonObject } from '../../../src/base/json.ts'
import { migrateUp, ownModules } from '../../../src/datastore/postgres/migrate.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import type { Store } from '../../../src/datastore/rows/store.ts'
import { createKong08Admin, type Kong08AdminOptions } from '../../../src/kong08/admin/admin.ts'
import { keyAuth } from '../../../src/kong08/plugins/key-auth.ts'
import { rateLimiting } from '../../../src/kong08/plugins/rate-limiting.ts'
import { definePlugin } from '../../../src/plugins/api/plugin.ts'
import { emptyCluster, standaloneAdminOptions } from '../../../src/testing/standalone-admin.ts'
import { type TestDatabase, testDatabase } from '../datastore/postgres.ts'
import { openDatabase } from '../event-log/log.ts'
import { plainListener } from '../permissive-options.ts'
import { nextEvent } from '../wait.ts'
import { patientDatabase } from './gateway-admin.ts'

export interface Reply {
  readonly status: number
  readonly headers: Headers
  readonly text: string
  // biome-ignore lint/suspicious/noExplicitAny: a test knows what it asked for
  readonly body: any
}

export interface TestAdmin {
  readonly origin: string
  readonly options: Kong08AdminOptions
  /** Sends a request as it is. */
  fetch(method: string, path: string, init?: RequestInit): Promise<Reply>
  get(path: string): Promise<Reply>
  /** Sends a JSON body also with GET and DELETE, which fetch rejects. */
  getWithBody(path: string, body: Json): Promise<Reply>
  delete(path: string): Promise<Reply>
  json(method: string, path: string, body: Json): Promise<Reply>
  /** Sends a urlencoded body. */
  form(method: string, path: string, fields: Readonly<Record<string, string>> | string): Promise<Reply>
  stop(): Promise<void>
}

export { emptyCluster }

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

/** Returns the setup for an `AdminServer`. */
export function adminSetup(options: Omit<Kong08AdminOptions, 'streams'>): AdminSetup {
  return { ...plainListener, ...options, createApp: (streams) => createKong08Admin({ ...options, streams }) }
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
  return clientOf(server, all)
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

function clientOf(server: Server, options: Kong08AdminOptions): TestAdmin {
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const send = async (method: string, path: string, init: RequestInit = {}): Promise<Reply> => {
    const response = await fetch(origin + path, { ...init, method })
    const text = await response.text()
    return { status: response.status, headers: response.headers, text, body: parse(text) }
  }
  const sendText = (type: string, method: string, path: string, body: string) =>
    send(method, path, { body, headers: { 'content-type': type } })
  return {
    origin,
    options,
    fetch: send,
    get: (path) => send('GET', path),
    getWithBody: (path, body) => getWithBody(origin + path, JSON.stringify(body)),
    delete: (path) => send('DELETE', path),
    json: (method, path, body) => sendText('application/json', method, path, JSON.stringify(body)),
    form: (method, path, fields) =>
      sendText(
        'application/x-www-form-urlencoded',
        method,
        path,
        typeof fields === 'string' ? fields : new URLSearchParams(fields).toString(),
      ),
    async stop() {
      server.closeAllConnections()
      server.close()
      await nextEvent(server, 'close')
    },
  }
}

async function getWithBody(url: string, body: string): Promise<Reply> {
  const headers = { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) }
  const sent = request(url, { method: 'GET', headers, agent: false }).end(body)
  const [response] = (await nextEvent(sent, 'response')) as [IncomingMessage]
  const text = (await response.setEncoding('utf8').toArray()).join('')
  return { status: response.statusCode ?? 0, headers: new Headers(), text, body: parse(text) }
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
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
