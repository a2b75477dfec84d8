// An Admin API on its own port, with a client that sends JSON, forms and raw bodies.

import { type IncomingMessage, request } from 'node:http'
import { createGatewayAdmin, type GatewayAdminOptions } from '../../../src/admin/kong3/admin.ts'
import type { AdminSetup } from '../../../src/admin/listeners/admin-server.ts'
import type { LogView } from '../../../src/admin/server/log-view.ts'
import type { Json } from '../../../src/base/json.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import type { Store } from '../../../src/datastore/rows/store.ts'
import { gatewayPluginOptions } from '../../../src/node/host/admin-plugins.ts'
import { standaloneAdminOptions } from '../../../src/testing/standalone-admin.ts'
import { type TestDatabase, testDatabase } from '../datastore/postgres.ts'
import { openDatabase } from '../event-log/log.ts'
import { plainListener } from '../permissive-options.ts'
import { nextEvent } from '../wait.ts'
import { type GatewayAdmin, patientDatabase, startGatewayAdmin } from './gateway-admin.ts'

export interface Reply {
  readonly status: number
  readonly headers: Headers
  readonly text: string
  // biome-ignore lint/suspicious/noExplicitAny: a test knows what it asked for
  readonly body: any
}

export interface AdminClient extends GatewayAdmin {
  /** Sends a request as it is. */
  fetch(method: string, path: string, init?: RequestInit): Promise<Reply>
  get(path: string): Promise<Reply>
  /** Sends a JSON body also with GET and DELETE, which fetch rejects. */
  getWithBody(path: string, body: Json): Promise<Reply>
  delete(path: string): Promise<Reply>
  json(method: string, path: string, body: Json): Promise<Reply>
  /** Sends a urlencoded body. */
  form(method: string, path: string, fields: Readonly<Record<string, string>> | string): Promise<Reply>
}

export interface TestAdmin extends AdminClient {
  readonly options: GatewayAdminOptions
}

/** A log whose pages always have a next one. */
export const endlessLog: LogView = {
  ...standaloneAdminOptions.log,
  read: async () => ({ events: [], until: 1, head: { position: 9, digest: '' }, firstKept: 0, digest: null }),
}

/** Returns the setup for an `AdminServer`. */
export function adminSetup(options: Omit<GatewayAdminOptions, 'streams'>): AdminSetup {
  return { ...plainListener, ...options, createApp: (streams) => createGatewayAdmin({ ...options, streams }) }
}

/** Starts an Admin API with the shipped plugins. */
export async function startAdmin(
  store: Store,
  options: Partial<GatewayAdminOptions> = {},
): Promise<TestAdmin> {
  const admin = await startGatewayAdmin({ ...gatewayPluginOptions([]), store, ...options })
  return { ...clientOf(admin), options: admin.options }
}

/** Starts an Admin API on its own database. */
export async function startAdminOnPostgres(
  options: Partial<GatewayAdminOptions> = {},
): Promise<TestAdmin & { readonly test: TestDatabase }> {
  const test = await testDatabase()
  const database = openDatabase(test, patientDatabase)
  const admin = await startAdmin(new PostgresStore(database), options)
  return {
    ...admin,
    test,
    async stop() {
      await admin.stop()
      await database.stop()
      await test.drop()
    },
  }
}

export function clientOf({ origin, stop }: GatewayAdmin): AdminClient {
  const send = async (method: string, path: string, init: RequestInit = {}): Promise<Reply> => {
    const response = await fetch(origin + path, { ...init, method })
    const text = await response.text()
    return { status: response.status, headers: response.headers, text, body: parse(text) }
  }
  const sendText = (type: string, method: string, path: string, body: string) =>
    send(method, path, { body, headers: { 'content-type': type } })
  return {
    origin,
    stop,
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
