// A gateway with one route, for the tests of snippets and of the functions that they call.
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { sharedDictionaryBuffer } from '../../../src/base/threads/shared-dictionary.ts'
import type { LuaOptions } from '../../../src/plugins/api/host.ts'
import { recorderName } from '../../../src/testing/in-process-proxy.ts'
import { type Seen, Upstream } from '../../../src/testing/upstream.ts'
import { TestGateway, type TestGatewayOptions } from '../proxy/gateway.ts'
import { route } from '../proxy/models.ts'
import { ask, type RawRequest, type RawResponse } from '../proxy/raw-http.ts'

export function luaOptions(given: Partial<LuaOptions> = {}): LuaOptions {
  return {
    isEnabled: true,
    modules: [],
    // A busy machine must not reach the time limit.
    bounds: { instructions: 1_000_000, memoryBytes: 32 * 2 ** 20, cpuMs: 60_000 },
    heldBytesMax: 100_000,
    sharedMemory: sharedDictionaryBuffer(),
    ...given,
  }
}

export class LuaGateway {
  readonly upstream: Upstream
  readonly gateway: TestGateway
  readonly route: Row
  readonly #rows: Row[] = []

  private constructor(upstream: Upstream, gateway: TestGateway) {
    this.upstream = upstream
    this.gateway = gateway
    const service = gateway.add('services', { name: 'echo', host: '127.0.0.1', port: upstream.port })
    const paths = ['/', '~/items/(?<item>\\d+)/(\\w+)']
    this.route = gateway.add('routes', {
      name: 'all',
      service: service.id as string,
      hosts: ['test'],
      paths,
      strip_path: false,
    })
    gateway.add('plugins', { name: recorderName, config: {} })
  }

  static async start(options: TestGatewayOptions = {}): Promise<LuaGateway> {
    const gateway = new TestGateway({ lua: luaOptions(), ...options })
    return new LuaGateway(await new Upstream().start(), await gateway.start())
  }

  async stop(): Promise<void> {
    await this.gateway.stop()
    await this.upstream.stop()
  }

  /** Removes the plugins of earlier tests, and their traces. */
  reset(): void {
    for (const row of this.#rows.splice(0))
      this.gateway.catalog.remove('gateway_plugins', ({ id }) => id === row.id)
    this.upstream.answer = undefined
    this.gateway.lines.length = 0
  }

  /** @throws {Error} if the Admin API would reject the configuration */
  async add(
    name: string,
    config: JsonObject,
    scope: Row = { route: this.route.id as string },
  ): Promise<void> {
    this.#rows.push(
      this.gateway.add('plugins', { name, config: await route.complete(name, config), ...scope }),
    )
  }

  /** Adds a custom plugin that has no configuration to the route. */
  use(name: string): void {
    this.#rows.push(this.gateway.add('plugins', { name, config: {}, route: this.route.id as string }))
  }

  send(target = '/', headers: readonly string[] = [], request: RawRequest = {}): Promise<RawResponse> {
    return ask(this.gateway.port, target, { ...request, headers: ['Host', 'test', ...headers] })
  }

  /** Returns the request that the upstream has received. */
  async forwarded(...request: Parameters<LuaGateway['send']>): Promise<Seen> {
    const { status, body } = await this.send(...request)
    if (status !== 200) throw new Error(`${status} ${body} ${this.errors}`)
    return JSON.parse(body)
  }

  /** Returns the log record of a request. */
  async recordOf(...request: Parameters<LuaGateway['send']>): Promise<JsonObject> {
    const id = (await this.send(...request)).headers['x-kong-request-id']
    for (let n = 1; ; n++) {
      const record = await this.gateway.record(n)
      if ((record.request as JsonObject).id === id) return record
    }
  }

  get errors(): string[] {
    return this.gateway.lines.flatMap(({ fields }) => (fields.error ? [String(fields.error)] : []))
  }
}
