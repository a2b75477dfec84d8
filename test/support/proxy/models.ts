// Configures a gateway with routes or with APIs of Kong 0.8, so that the behaviour of both models is tested
// by one suite.

import { systemClock } from '../../../src/base/clock.ts'
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { systemRandom } from '../../../src/base/random.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import { schemaViolation } from '../../../src/model/errors.ts'
import { GatewayModel } from '../../../src/model/model.ts'
import type { Entity } from '../../../src/model/schema.ts'
import { validate } from '../../../src/model/tables/validate.ts'
import { pluginTypes } from '../../../src/node/host/plugins.ts'
import type { Upstream } from '../../../src/testing/upstream.ts'
import { slowTag } from '../../runner/jobs.ts'
import type { TestGateway } from './gateway.ts'

type Table = 'plugins' | 'consumers' | 'acls' | 'jwt_secrets' | `${'key' | 'basic' | 'hmac'}auth_credentials`

/** A route with its service, or an API. */
export interface Forwarding {
  readonly url: string
  readonly host?: string
  readonly path?: string
  /** Default false, in both models. */
  readonly stripsPath?: boolean
  readonly preservesHost?: boolean
  /** A route buffers a request body of unknown length, unless this is true. An API always streams it. */
  readonly streamsBodies?: boolean
}

/** A route or an API that is configured in a gateway. */
export interface Subject {
  readonly id: string
  /** Stores the configuration as it is given, without defaults. Returns the row. */
  addPlugin(name: string, config?: JsonObject): Row
  /** Changes the upstream. */
  pointTo(url: string): void
  remove(): void
}

export interface Model {
  readonly isApi: boolean
  /** The field that names a route or an API in log lines and log records. */
  readonly subject: 'api' | 'route'
  /** The header `Via` of a response from an HTTP/1.1 upstream. */
  readonly via: string
  /** Adds a route or an API that forwards the requests for a host or a path to a URL. */
  forward(gateway: TestGateway, forwarding: Forwarding): Subject
  /** Adds a consumer with a key for key-auth. Returns both rows. */
  addKeyHolder(gateway: TestGateway, username: string, key: string): { consumer: Row; key: Row }
  tableOf(name: Table): string
  /** Creates the route or API that requests match. Returns the scope for which plugins are configured. */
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
  subject: 'api',
  via: 'troop/1.2.3',
  forward(gateway, { url, host = null, path = null, stripsPath = false, preservesHost = false }) {
    const row = gateway.addApi({
      request_host: host,
      request_path: path,
      upstream_url: url,
      strip_request_path: stripsPath,
      preserve_host: preservesHost,
    })
    return {
      id: row.id as string,
      addPlugin: (name, config) => gateway.addPlugin(row, name, config),
      pointTo: (upstream_url) => gateway.catalog.put('apis', { ...row, upstream_url }),
      remove: () => gateway.catalog.remove('apis', ({ id }) => id === row.id),
    }
  },
  addKeyHolder(gateway, username, key) {
    const consumer = gateway.addConsumer(username)
    return { consumer, key: gateway.addKey(consumer, key) }
  },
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
  subject: 'route',
  via: '1.1 troop/1.2.3',
  forward(gateway, { url, host, path, stripsPath = false, preservesHost = false, streamsBodies = false }) {
    const service = gateway.add('services', serviceOf(url, gateway))
    const id = gateway.add('routes', {
      hosts: host ? [host] : null,
      paths: path ? [path] : null,
      service: service.id as string,
      strip_path: stripsPath,
      preserve_host: preservesHost,
      request_buffering: !streamsBodies,
      response_buffering: !streamsBodies,
    }).id as string
    return {
      id,
      addPlugin: (name, config = {}) => gateway.add('plugins', { name, config, route: id, enabled: true }),
      pointTo: (url) => gateway.catalog.put('gateway_services', { ...service, ...serviceOf(url, gateway) }),
      remove: () => gateway.catalog.remove('gateway_routes', (row) => row.id === id),
    }
  },
  addKeyHolder(gateway, username, key) {
    const consumer = gateway.add('consumers', { username, custom_id: null })
    return { consumer, key: gateway.add('keyauth_credentials', { consumer: consumer.id as string, key }) }
  },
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

/**
 * Returns a service that is called as an API's upstream is: with the gateway's timeouts, and without retries.
 */
function serviceOf(url: string, { timeouts = {} }: TestGateway): Row {
  // `URL` would change the case of the host.
  const [, protocol = '', host = '', port, path = null] =
    /^(\w+):\/\/([^:/]+)(?::(\d+))?(\/.*)?$/.exec(url) ?? []
  return {
    protocol,
    host,
    port: Number(port ?? (protocol.endsWith('s') ? 443 : 80)),
    path,
    retries: 0,
    connect_timeout: timeouts.connectMs ?? null,
    write_timeout: timeouts.sendMs ?? null,
    read_timeout: timeouts.readMs ?? null,
  }
}

/** One route or API for requests to `Host: test`, with its plugins and consumers. */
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
      name,
      enabled: true,
      ...this.#place,
      config: await complete(name, config),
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
  describe('for a Kong 0.8 API', () => define(api))
  describe('for a route', () => define(route))
}

/** Defines a suite of the proxy: for routes in `npm test`, and for APIs in `.ci/run`. */
export function forRoutesAndApis(title: string, suite: (model: Model) => void): void {
  describe(`${title}, for a route`, () => suite(route))
  describe(`${title}, for a Kong 0.8 API ${slowTag}`, () => suite(api))
}
