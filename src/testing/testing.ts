// A test bench for plugins, which runs in this process. Requests pass through a real gateway and Admin API,
// over sockets; only the datastore is replaced by memory.

import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { CleanupStack } from '../base/cleanup-stack.ts'
import { systemClock } from '../base/clock.ts'
import { http } from '../base/http/http.ts'
import { type Json, type JsonObject, type Row, tryParseJson } from '../base/json.ts'
import { Keyring } from '../base/keyring.ts'
import { systemRandom } from '../base/random.ts'
import { entitiesOf, shippedParts } from '../node/host/plugins.ts'
import { makeSelfSigned } from '../node/host/self-signed.ts'
import { byEntity, rowWriter } from '../node/workers/row-writer.ts'
import type { KeyPair, Plugin } from '../plugins/api/plugin.ts'
import { joinPlugins } from '../plugins/api/plugin-loader.ts'
import type { LogRecord } from '../plugins/api/request.ts'
import { BenchClock } from './bench-clock.ts'
import { type BenchModel, kong08Model, routeModel } from './bench-models.ts'
import { captureLines, formatLine, type Line } from './captured-lines.ts'
import { InProcessProxy } from './in-process-proxy.ts'
import { MemoryStore } from './memory-store.ts'
import { standaloneAdminOptions, standalonePluginRoutes } from './standalone-admin.ts'
import { Upstream } from './upstream.ts'

export type { BenchClock, Line, Upstream }

export interface BenchOptions {
  /** Plugins to test, in addition to the shipped ones. */
  readonly plugins?: readonly Plugin[]
  /**
   * True gives the bench Kong 3's Admin API, with a service and a route named `bench`. Default: false, which
   * gives it the Admin API of Kong 0.8, with an API of that name. The route or API matches every path that
   * nothing else matches.
   */
  readonly routes?: boolean
  /** Proxies whose forwarding headers are trusted. Default: none. */
  readonly trustedIps?: readonly string[]
  /** Largest body buffered for plugins. Default: the same as on a real node. */
  readonly heldBytesMax?: number
  /** Adds a TLS listener with a self-signed certificate for localhost. Default: false. */
  readonly tls?: boolean
  /** Receives logged errors as text, e.g. of a plugin that threw. Default: standard error. */
  readonly print?: (text: string) => void
}

export interface AdminAnswer {
  readonly status: number
  readonly headers: Headers
  readonly text: string
  /** Parsed JSON; undefined if `text` is not JSON. */
  // biome-ignore lint/suspicious/noExplicitAny: a test knows the shape of the body that it requested
  readonly body: any
}

/**
 * Starts a gateway with these plugins and an upstream that echoes requests.
 * @throws {TroopError} `plugin-broken` for a plugin that a node would not load
 */
export async function startBench(options: BenchOptions = {}): Promise<Bench> {
  const bench = new Bench(options)
  try {
    await bench.start()
    return bench
  } catch (error) {
    await bench.stop()
    throw error
  }
}

export class Bench {
  /** Echoes requests as JSON and records them; set `answer` to replace the echo. */
  readonly upstream = new Upstream()
  /** The clock that plugins see. */
  readonly clock = new BenchClock()
  /** Log lines of gateway and plugins. */
  readonly lines: Line[] = []
  readonly #plugins: readonly Plugin[]
  readonly #model: BenchModel
  readonly #store: MemoryStore
  readonly #proxy: InProcessProxy
  readonly #admin: Server
  readonly #resources = new CleanupStack()

  /** Use {startBench}. */
  constructor({ plugins = [], print = toStandardError, tls = false, routes, ...options }: BenchOptions) {
    this.#model = routes ? routeModel : kong08Model
    const logger = captureLines((line) => {
      this.lines.push(line)
      if (line.level === 'error') print(formatLine(line))
    })
    this.#plugins = joinPlugins(
      shippedParts,
      plugins.map((plugin) => ({ name: plugin?.name, plugin })),
    )
    const entities = entitiesOf(this.#plugins)
    this.#store = new MemoryStore({
      entities,
      clock: this.clock,
      onChange: ({ name, logged = true }, old, next) => {
        if (logged) this.#propagate(name, old, next)
      },
    })
    const writer = rowWriter({
      store: this.#store,
      entities: () => entities,
      keyring: new Keyring([]),
      logger,
      // The catalog is updated by `onChange`.
      publish: async () => {},
      ackTimeoutMs: () => 0,
    })
    this.#proxy = new InProcessProxy({
      ...options,
      plugins: this.#plugins,
      logger,
      pluginClock: this.clock,
      tls: tls ? { pair: selfSignedPair() } : undefined,
      writer: byEntity(writer),
    })
    const admin = {
      ...standaloneAdminOptions,
      store: this.#store,
      plugins: this.#plugins,
      pluginRoutes: standalonePluginRoutes(this.#plugins, {
        writer: byEntity(writer),
        logger,
        clock: this.clock,
      }),
      logger,
      clock: this.clock,
    }
    this.#admin = http.createServer(this.#model.createAdmin(admin).callback())
  }

  /** Called by {startBench}. */
  async start(): Promise<void> {
    await this.#resources.use('upstream', this.upstream).start()
    await this.#resources.use('proxy', this.#proxy).start()
    this.#resources.defer('admin api', async () => {
      this.#admin.closeAllConnections()
      this.#admin.close()
      await once(this.#admin, 'close')
    })
    this.#admin.listen(0, '127.0.0.1')
    await once(this.#admin, 'listening')
    for (const [path, body] of this.#model.firstRows(this.upstream.url)) await this.#create(path, body)
  }

  /** e.g. `http://127.0.0.1:41234` */
  get proxyUrl(): string {
    return `http://127.0.0.1:${this.#proxy.port}`
  }

  /** Port of the TLS listener; 0 without `tls`. */
  get tlsPort(): number {
    return this.#proxy.tlsPort
  }

  get adminUrl(): string {
    return `http://127.0.0.1:${(this.#admin.address() as AddressInfo).port}`
  }

  /**
   * Sends a request through the gateway, e.g. to `/hello?x=1`. Like `fetch`, but does not follow redirects.
   */
  fetch(path: string, init: RequestInit = {}): Promise<Response> {
    return fetch(`${this.proxyUrl}${path}`, { redirect: 'manual', ...init })
  }

  /** Sends a request to the Admin API, with `body` as JSON. */
  async admin(method: string, path: string, body?: Json): Promise<AdminAnswer> {
    const init = body === undefined ? {} : { body: JSON.stringify(body), headers: jsonHeaders }
    const response = await fetch(`${this.adminUrl}${path}`, { method, ...init })
    const text = await response.text()
    return { status: response.status, headers: response.headers, text, body: tryParseJson(text) }
  }

  /**
   * Configures a plugin for the route or API `bench`, or for one consumer on it, and replaces the previous
   * configuration.
   * @throws {Error} with the error of the Admin API
   */
  async configure(plugin: string, config: JsonObject = {}, consumer?: Row): Promise<Row> {
    const { pluginsPath, consumerOf, forConsumer } = this.#model
    const consumerId = (consumer?.id ?? null) as string | null
    const all = (await this.admin('GET', `${pluginsPath}?size=1000`)).body.data as Row[]
    const before = all.find((row) => row.name === plugin && consumerOf(row) === consumerId)
    if (before) await this.admin('DELETE', `${pluginsPath}/${before.id}`)
    const scope = consumerId === null ? {} : forConsumer(consumerId)
    return this.#create(pluginsPath, { name: plugin, config, ...scope })
  }

  /**
   * Creates a consumer.
   * @throws {Error} with the error of the Admin API
   */
  consumer(username: string): Promise<Row> {
    return this.#create('/consumers', { username })
  }

  /** Log records of all requests so far. */
  get records(): readonly LogRecord[] {
    return this.#proxy.records
  }

  /**
   * Resolves with the log record of the `n`th request, counting from 1. The record is written shortly after
   * the response.
   */
  record(n: number): Promise<LogRecord> {
    return this.#proxy.record(n)
  }

  /**
   * Makes lookups fail as if Postgres were unreachable and nothing cached, until the returned function is
   * called. Writes through the Admin API still work.
   */
  forget(): () => void {
    return this.#proxy.catalog.makeUnreachable()
  }

  async stop(): Promise<void> {
    await this.#resources.release()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #create(path: string, body: JsonObject): Promise<Row> {
    const response = await this.admin('POST', path, body)
    if (response.status === 201) return response.body
    throw new Error(`POST ${path} failed with status ${response.status}: ${response.text.trim()}`)
  }

  /** Applies a changed row to the proxy, before the Admin API responds to the write. */
  #propagate(entity: string, old: Row | null, next: Row | null): void {
    const { catalog } = this.#proxy
    if (next) catalog.put(entity, next)
    else catalog.remove(entity, ({ id }) => id === old?.id)
    this.#model.syncRecorder(catalog, entity, old, next)
  }
}

/** Creates a self-signed certificate that is valid from yesterday until tomorrow. */
function selfSignedPair(): KeyPair {
  const now = systemClock.now()
  return makeSelfSigned({ validFrom: now - dayMs, validTo: now + dayMs, serial: systemRandom.hex(16) })
}

const dayMs = 86_400_000

function toStandardError(text: string): void {
  process.stderr.write(text)
}

const jsonHeaders = { 'content-type': 'application/json' }
