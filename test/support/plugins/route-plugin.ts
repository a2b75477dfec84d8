// A gateway with a route for `Host: test`, for the tests of one plugin.
import type { JsonObject, Row } from '../../../src/base/json.ts'
import { Upstream } from '../../../src/testing/upstream.ts'
import { freePort } from '../network/free-port.ts'
import { TestGateway, type TestGatewayOptions } from '../proxy/gateway.ts'
import { ModelSetup, route } from '../proxy/models.ts'
import { ask, type RawRequest, type RawResponse } from '../proxy/raw-http.ts'

export class RoutePlugin {
  readonly upstream: Upstream
  readonly gateway: TestGateway
  readonly setup: ModelSetup
  readonly #name: string

  private constructor(name: string, upstream: Upstream, gateway: TestGateway) {
    this.#name = name
    this.upstream = upstream
    this.gateway = gateway
    this.setup = new ModelSetup(route, gateway, upstream)
  }

  static async start(name: string, options: TestGatewayOptions = {}): Promise<RoutePlugin> {
    // Some tests stop the upstream, and then expect its port to be closed.
    const upstream = await new Upstream(await freePort()).start()
    return new RoutePlugin(name, upstream, await new TestGateway(options).start())
  }

  async stop(): Promise<void> {
    await this.gateway.stop()
    await this.upstream.stop()
  }

  /**
   * Replaces the configuration.
   * @throws {Error} if the Admin API would reject it
   */
  async configure(config: JsonObject): Promise<Row> {
    for (const row of this.#rows.splice(0)) this.setup.remove('plugins', row)
    const row = await this.setup.add(this.#name, config)
    this.#rows.push(row)
    return row
  }
  readonly #rows: Row[] = []

  send(target: string, headers: readonly string[] = [], request: RawRequest = {}): Promise<RawResponse> {
    return ask(this.gateway.port, target, { ...request, headers: ['Host', 'test', ...headers] })
  }

  /** Returns why the Admin API rejects the configuration. */
  refusalOf(config: JsonObject): Promise<string> {
    return this.configure(config).then(() => 'none', String)
  }
}
