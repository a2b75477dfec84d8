// One gateway for requests to `Host: test`, configured for an API or for a route: what both models share is tested once.

import { systemClock } from '../../src/base/clock.ts'
import type { JsonObject, Row } from '../../src/base/json.ts'
import { systemRandom } from '../../src/base/random.ts'
import { kong08Plugins } from '../../src/kong08/plugins/plugins.ts'
import { schemaViolation } from '../../src/model/errors.ts'
import { GatewayModel } from '../../src/model/model.ts'
import type { Entity } from '../../src/model/schema.ts'
import { pluginTypes } from '../../src/node/host/plugins.ts'
import { validate } from '../../src/tables/validate.ts'
import type { Upstream } from '../../src/testing/upstream.ts'
import type { TestGateway } from './gateway.ts'

type Table = 'plugins' | 'consumers' | 'acls' | 'jwt_secrets' | `${'key' | 'basic' | 'hmac'}auth_credentials`

export interface Model {
  readonly isApi: boolean
  tableOf(name: Table): string
  /** Makes what the requests match. Returns what plugins are configured for. */
  open(gateway: TestGateway, upstream: Upstream): Row
  /** Returns a valid configuration with its defaults. */
  complete(plugin: string, config: JsonObject): JsonObject | Promise<JsonObject>
  /** Column of credentials and groups. */
  readonly ofConsumer: string
  /** Names of the lists of `acl`. */
  readonly lists: readonly [allow: string, deny: string]
}

export const api: Model = {
  isApi: true,
  tableOf: (name) => name,
  open: (gateway, { url }) => ({
    api_id: gateway.addApi({ request_host: 'test', upstream_url: url }).id as string,
    consumer_id: null,
  }),
  complete(plugin, config) {
    const fields = kong08Plugins.find(({ name }) => name === plugin)?.config ?? {}
    return validate({ fields }, config, { mode: 'create' }, systemRandom)
  },
  ofConsumer: 'consumer_id',
  lists: ['whitelist', 'blacklist'],
}

const gatewayModel = new GatewayModel({
  plugins: pluginTypes([]),
  clock: systemClock,
  random: systemRandom,
})
const plugins = gatewayModel.entities.get('plugins') as Entity

export const route: Model = {
  isApi: false,
  tableOf: (name) => `gateway_${name}`,
  open(gateway, { port }) {
    const service = gateway.add('services', { host: '127.0.0.1', port })
    return { route: gateway.add('routes', { hosts: ['test'], service: service.id as string }).id as string }
  },
  async complete(name, config) {
    const prepared = await gatewayModel.prepare(plugins, { input: { name, config } })
    if (prepared.kind === 'valid') return prepared.row.config as JsonObject
    throw new Error(String(schemaViolation(prepared.faults).body.message))
  },
  ofConsumer: 'consumer',
  lists: ['allow', 'deny'],
}

export class ModelSetup {
  readonly #gateway: TestGateway
  readonly #model: Model
  readonly #place: Row
  #ids = 0

  constructor(model: Model, gateway: TestGateway, upstream: Upstream) {
    this.#gateway = gateway
    this.#model = model
    this.#place = model.open(gateway, upstream)
  }

  /** Replaces the configuration of that plugin. */
  configure(name: string, config: JsonObject): void {
    this.put('plugins', { id: name, name, config, enabled: true, ...this.#place })
  }

  /** Like `configure`, with the defaults, for a consumer if one is given. Returns the row. */
  async add(name: string, config: JsonObject = {}, consumer?: Row): Promise<Row> {
    const { complete, ofConsumer } = this.#model
    return this.put('plugins', {
      ...{ name, enabled: true, ...this.#place, config: await complete(name, config) },
      ...(consumer && { [ofConsumer]: consumer.id as string }),
    })
  }

  addConsumer(username: string | null, custom_id: string | null = null): Row {
    return this.put('consumers', { username, custom_id })
  }

  addKey(consumer: Row, key: string): Row {
    return this.addCredential('keyauth_credentials', consumer, { key })
  }

  addGroup(consumer: Row, group: string): Row {
    return this.addCredential('acls', consumer, { group })
  }

  /** Adds a row that belongs to a consumer. */
  addCredential(table: Table, consumer: Row, attributes: Row): Row {
    return this.put(table, { [this.#model.ofConsumer]: consumer.id as string, ...attributes })
  }

  put(table: Table, given: Row): Row {
    this.#ids++
    const id = `00000000-0000-4000-9000-${String(this.#ids).padStart(12, '0')}`
    const row = { id, created_at: 1000, ...given }
    this.#gateway.catalog.put(this.#model.tableOf(table), row)
    return row
  }

  remove(table: Table, { id }: Row): void {
    this.#gateway.catalog.remove(this.#model.tableOf(table), (row) => row.id === id)
  }
}

/** Defines the tests for each model. */
export function forEachModel(define: (model: Model) => void): void {
  describe('for an API', () => define(api))
  describe('for a route', () => define(route))
}
