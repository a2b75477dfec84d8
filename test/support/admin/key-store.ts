// API keys on Postgres, with files, the Admin API, the sweeper and key-auth, all on a clock that tests move.
import { expect } from 'chai'
import { fileActor, readAppliedFile } from '../../../src/admin/declarative/applied-file.ts'
import { GatewayConfiguration } from '../../../src/admin/declarative/configuration.ts'
import { ChangeLog } from '../../../src/admin/history/change-log.ts'
import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Database } from '../../../src/datastore/postgres/database.ts'
import { PostgresStore } from '../../../src/datastore/rows/postgres-store.ts'
import { Sweeper } from '../../../src/features/maintenance/sweeper.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import { uncheckedCapabilities } from '../../../src/model/row-needs.ts'
import { tableOf } from '../../../src/model/stored.ts'
import { keyAuth } from '../../../src/plugins/shipped/key-auth/key-auth.ts'
import { keyauthCredentials } from '../../../src/plugins/shipped/key-auth/keyauth-credentials.ts'
import { type ConfigurationReport, configurationRequest } from '../../../src/reports/configuration-change.ts'
import { type TestDatabase, testDatabase } from '../datastore/postgres.ts'
import { openDatabase, parts } from '../event-log/log.ts'
import { withShippedEntities } from '../model/shipped-entities.ts'
import { SocketlessPlugin } from '../plugins/socketless-plugin.ts'
import { withText } from './exports.ts'
import { type GatewayAdmin, patientDatabase, startGatewayAdmin } from './gateway-admin.ts'

/** Postgres' own clock is later, so the sweeper regards every expiry in these tests as past. */
export const startMs = Date.parse('2024-01-15T12:00:00Z')

const plugins = withShippedEntities([{ name: 'key-auth', fields: {} }])

/** Returns a file in which the consumer `shop` has these keys. */
export function fileWith(...keys: readonly JsonObject[]): string {
  return JSON.stringify({
    _format_version: '3.0',
    consumers: [{ username: 'shop', keyauth_credentials: keys }],
  })
}

export class KeyStore {
  nowMs = startMs
  readonly #clock = { ...systemClock, now: () => this.nowMs }
  #test!: TestDatabase
  #database!: Database
  #store!: PostgresStore
  #configuration!: GatewayConfiguration
  #admin!: GatewayAdmin

  async start(): Promise<this> {
    this.#test = await testDatabase()
    await this.#open()
    return this
  }

  async stop(): Promise<void> {
    await this.#close()
    await this.#test.drop()
  }

  /** Keeps nothing but the database. */
  async restart(): Promise<void> {
    await this.#close()
    await this.#open()
  }

  /** Leaves the database as a node without a volume finds it. */
  async empty(): Promise<void> {
    await this.#test.query(`delete from gateway_consumers; update applied_file set created = '[]'`)
    const [{ name }] = await this.#test.query(`select to_regclass('declared_rows') as name`)
    if (name) await this.#test.query('delete from declared_rows')
  }

  async apply(text: string, scope: JsonObject = {}): Promise<ConfigurationReport> {
    return (await this.send('POST /config/apply', { files: [{ name: 'keys.yml', text }], ...scope })).body
  }

  /** As `troop start --apply` does, at startup and when the file changes. */
  async applyAsNode(text: string): Promise<ConfigurationReport> {
    const request = configurationRequest.parse({ files: [{ name: 'keys.yml', text }] })
    const files = { before: await readAppliedFile(this.#store), digest: text, node: 'one' }
    return (await this.#configuration.apply(request, fileActor, files)).report
  }

  async export(format: 'kong' | 'deck' = 'kong'): Promise<string> {
    return (await withText((write) => this.#configuration.export({ tags: [], format }, write))).text
  }

  /** @param request  such as `GET /key-auths` */
  async send(request: string, body?: JsonObject) {
    const [method = '', path] = request.split(' ')
    const json = body && { body: JSON.stringify(body), headers: { 'content-type': 'application/json' } }
    const response = await fetch(`${this.#admin.origin}${path}`, { method, ...json })
    expect(response.status, request).to.be.below(500)
    return { status: response.status, body: JSON.parse((await response.text()) || 'null') }
  }

  sweep(): Promise<void> {
    const entities = () => [tableOf(keyauthCredentials)]
    const sweeper = new Sweeper({ ...parts, clock: systemClock, database: this.#database, entities })
    return sweeper.sweep()
  }

  async rowsOf(kind: string): Promise<Row[]> {
    const found = await this.#test.query(`select to_jsonb(entity) as row from gateway_${kind} entity`)
    return found.map(({ row }) => row)
  }

  async storedKeys(): Promise<string[]> {
    return (await this.rowsOf('keyauth_credentials')).map(({ key }) => String(key)).sort()
  }

  /** Returns the stored keys that key-auth accepts now. */
  async workingKeys(): Promise<string[]> {
    const plugin = new SocketlessPlugin(keyAuth)
    plugin.clock.advance(this.nowMs)
    await plugin.configure()
    const consumer = plugin.add('consumers', { username: 'shop' }).id
    const working = []
    for (const { key, expires_at = null } of await this.rowsOf('keyauth_credentials')) {
      plugin.add('keyauth_credentials', { consumer, key: String(key), expires_at })
      if ((await plugin.outcomeWith('apikey', String(key))) === 'shop') working.push(String(key))
    }
    return working.sort()
  }

  async #open(): Promise<void> {
    this.#database = openDatabase(this.#test, patientDatabase)
    this.#store = new PostgresStore(this.#database)
    const context = { clock: this.#clock, random: systemRandom, store: this.#store }
    const model = new GatewayModel({ ...context, plugins })
    this.#configuration = new GatewayConfiguration({ ...context, model, capabilities: uncheckedCapabilities })
    this.#admin = await startGatewayAdmin({ ...context, plugins, changeLog: new ChangeLog(this.#database) })
  }

  async #close(): Promise<void> {
    await this.#admin.stop()
    await this.#database.stop()
  }
}
