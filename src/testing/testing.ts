// A bench for plugin tests, in this process. Requests pass through a real gateway and Admin API, over sockets; only the
// datastore
// is replaced by memory.
import { once } from 'node:events'
import type { Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { EventStreams } from '../admin/server/event-streams.ts'
import { CleanupStack } from '../base/cleanup-stack.ts'
import { systemClock } from '../base/clock.ts'
import { http } from '../base/http.ts'
import type { Json, JsonObject, Row } from '../base/json.ts'
import { systemRandom } from '../base/random.ts'
import { createKong08Admin } from '../kong08/admin/admin.ts'
import { coreEntities } from '../kong08/entities/entities.ts'
import { kong08Plugins } from '../kong08/plugins/plugins.ts'
import { makeSelfSigned } from '../node/host/self-signed.ts'
import { byEntity, rowWriter } from '../node/workers/row-writer.ts'
import type { KeyPair, LogRecord, Plugin } from '../plugin-api/plugin.ts'
import { joinPlugins } from '../plugins/plugins.ts'
import { BenchClock } from './bench-clock.ts'
import { captureLines, type Line, shownLine } from './captured-lines.ts'
import { DataPlane, recorderName } from './data-plane.ts'
import { MemoryStore } from './memory-store.ts'
import { standaloneAdminOptions } from './standalone-admin.ts'
import { Upstream } from './upstream.ts'

export type { BenchClock, Line, Upstream }

export interface BenchOptions {
  /** Plugins to test, in addition to the shipped ones. */
  readonly plugins?: readonly Plugin[]
  /** Proxies whose forwarding headers are trusted. Default: none. */
  readonly trustedIps?: readonly string[]
  /** Largest body buffered for plugins. Default: as a node. */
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
  // biome-ignore lint/suspicious/noExplicitAny: whoever asks knows what for
  readonly body: any
}

/** This API exists from the start and matches every path that no other API matches. */
const apiName = 'bench'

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
  /** Clock of plugins. */
  readonly clock = new BenchClock()
  /** Log lines of gateway and plugins. */
  readonly lines: Line[] = []
  readonly #plugins: readonly Plugin[]
  readonly #store: MemoryStore
  readonly #plane: DataPlane
  readonly #admin: Server
  readonly #resources = new CleanupStack()

  /** Use {startBench}. */
  constructor({ plugins = [], print = toStandardError, tls = false, ...options }: BenchOptions) {
    const logger = captureLines((line) => {
      this.lines.push(line)
      if (line.level === 'error') print(shownLine(line))
    })
    this.#plugins = joinPlugins(
      kong08Plugins,
      plugins.map((plugin) => ({ name: plugin?.name, plugin })),
    )
    const entities = [...coreEntities, ...this.#plugins.flatMap(({ entities }) => entities)]
    this.#store = new MemoryStore({
      entities,
      clock: this.clock,
      onChange: ({ name, logged = true }, old, next) => {
        if (logged) this.#spread(name, old, next)
      },
    })
    const writer = rowWriter({
      store: this.#store,
      entities: () => entities,
      logger,
      // The catalog is updated by `onChange`.
      publish: async () => {},
      ackTimeoutMs: () => 0,
    })
    this.#plane = new DataPlane({
      ...options,
      plugins: this.#plugins,
      logger,
      pluginClock: this.clock,
      tls: tls ? { pair: ownPair() } : undefined,
      writer: byEntity(writer),
    })
    const admin = {
      ...standaloneAdminOptions,
      store: this.#store,
      plugins: this.#plugins,
      logger,
      clock: this.clock,
    }
    this.#admin = http.createServer(
      createKong08Admin({ ...admin, streams: new EventStreams(admin) }).callback(),
    )
  }

  /** Called by {startBench}. */
  async start(): Promise<void> {
    await this.#resources.use('upstream', this.upstream).start()
    await this.#resources.use('data plane', this.#plane).start()
    this.#resources.defer('admin api', async () => {
      this.#admin.closeAllConnections()
      this.#admin.close()
      await once(this.#admin, 'close')
    })
    this.#admin.listen(0, '127.0.0.1')
    await once(this.#admin, 'listening')
    await this.#made('/apis', { name: apiName, request_path: '/', upstream_url: this.upstream.url })
  }

  /** e.g. `http://127.0.0.1:41234` */
  get proxyUrl(): string {
    return `http://127.0.0.1:${this.#plane.port}`
  }

  /** Port of the TLS listener; 0 without `tls`. */
  get tlsPort(): number {
    return this.#plane.tlsPort
  }

  get adminUrl(): string {
    return `http://127.0.0.1:${(this.#admin.address() as AddressInfo).port}`
  }

  /** Sends a request through the gateway, e.g. to `/hello?x=1`. Like `fetch`, but does not follow redirects. */
  fetch(path: string, init: RequestInit = {}): Promise<Response> {
    return fetch(`${this.proxyUrl}${path}`, { redirect: 'manual', ...init })
  }

  /** Sends a request to the Admin API, with `body` as JSON. */
  async admin(method: string, path: string, body?: Json): Promise<AdminAnswer> {
    const init = body === undefined ? {} : { body: JSON.stringify(body), headers: jsonHeaders }
    const response = await fetch(`${this.adminUrl}${path}`, { method, ...init })
    const text = await response.text()
    return { status: response.status, headers: response.headers, text, body: parsed(text) }
  }

  /**
   * Configures a plugin for the default API, or for one consumer on it, and replaces the previous configuration.
   * @throws {Error} with the error of the Admin API
   */
  async configure(plugin: string, config: JsonObject = {}, consumer?: Row): Promise<Row> {
    const consumerId = consumer?.id ?? null
    const all = (await this.admin('GET', `/apis/${apiName}/plugins?size=1000`)).body.data as Row[]
    const before = all.find((row) => row.name === plugin && (row.consumer_id ?? null) === consumerId)
    if (before) await this.admin('DELETE', `/apis/${apiName}/plugins/${before.id}`)
    return this.#made(`/apis/${apiName}/plugins`, {
      name: plugin,
      config,
      ...(consumerId !== null && { consumer_id: consumerId }),
    })
  }

  /** Creates a consumer. @throws {Error} as `configure` */
  consumer(username: string): Promise<Row> {
    return this.#made('/consumers', { username })
  }

  /** Log records of all requests so far. */
  get records(): readonly LogRecord[] {
    return this.#plane.records
  }

  /** Resolves with the log record of the `n`th request, from 1, which is made shortly after the response. */
  record(n: number): Promise<LogRecord> {
    return this.#plane.record(n)
  }

  /**
   * Makes lookups fail as if Postgres were unreachable and nothing cached, until the returned function is called.
   * Writes through
   * the Admin API still work.
   */
  forget(): () => void {
    return this.#plane.catalog.away()
  }

  async stop(): Promise<void> {
    await this.#resources.release()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #made(path: string, body: JsonObject): Promise<Row> {
    const answer = await this.admin('POST', path, body)
    if (answer.status === 201) return answer.body
    throw new Error(`POST ${path} failed with status ${answer.status}: ${answer.text.trim()}`)
  }

  /** Updates the data plane before the writer gets its response. */
  #spread(entity: string, old: Row | null, next: Row | null): void {
    const { catalog } = this.#plane
    if (next) catalog.put(entity, next)
    else catalog.remove(entity, ({ id }) => id === old?.id)
    if (entity !== 'apis') return
    if (!old && next) catalog.put('plugins', recording(next))
    if (!next) catalog.remove('plugins', ({ api_id }) => api_id === old?.id)
  }
}

/** Valid from yesterday until tomorrow. */
function ownPair(): KeyPair {
  const now = systemClock.now()
  return makeSelfSigned({ validFrom: now - dayMs, validTo: now + dayMs, serial: systemRandom.hex(16) })
}

const dayMs = 86_400_000

function toStandardError(text: string): void {
  process.stderr.write(text)
}

const jsonHeaders = { 'content-type': 'application/json' }

/** Configures the recorder for every API, invisible to the Admin API. */
function recording({ id }: Row): Row {
  const config = { name: recorderName, config: {}, enabled: true }
  return { id: `${id} ${recorderName}`, api_id: id as string, consumer_id: null, created_at: 0, ...config }
}

function parsed(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
