// Two datacenters 80 ms apart, with Postgres in the first.
import { stringify } from 'yaml'
import type { JsonObject } from '../../../src/base/json.ts'
import { freePort } from '../../support/network/free-port.ts'
import { TcpProxy } from '../../support/network/tcp-proxy.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess, TestResponse } from '../../support/node/node-process.ts'

const roundTripMs = 80

/**
 * One node in each datacenter. They reach each other through relays, and the second reaches Postgres through
 * one.
 */
export class Datacenters {
  readonly group: NodeGroup
  readonly toPostgres: TcpProxy
  readonly #cluster: JsonObject
  readonly #relays: TcpProxy[] = []

  private constructor(group: NodeGroup, toPostgres: TcpProxy, cluster: JsonObject) {
    this.group = group
    this.toPostgres = this.#delay(toPostgres)
    this.#cluster = cluster
  }

  /** @param cluster  settings of both nodes */
  static async make(cluster: JsonObject): Promise<Datacenters> {
    const group = await NodeGroup.make()
    return new Datacenters(group, await TcpProxy.to(group.database.host, group.database.port), cluster)
  }

  /** The node keeps its addresses across restarts, and waits for Postgres as long as it does by default. */
  async start(datacenter: 0 | 1): Promise<NodeProcess> {
    const listenPort = await freePort()
    const relay = this.#delay(await TcpProxy.to('127.0.0.1', listenPort))
    const { host, port, user, password, database } = this.group.database
    const address = datacenter === 0 ? { host, port } : { host: '127.0.0.1', port: this.toPostgres.port }
    return this.group.start({
      postgres: { ...address, user, password, database },
      cluster_listen: `127.0.0.1:${listenPort}`,
      cluster: { ...this.#cluster, advertise: `127.0.0.1:${relay.port}` },
    })
  }

  /** No data passes between the datacenters until `heal`, and no connection is reset or closed. */
  cut(): void {
    for (const relay of this.#relays) relay.isolate()
  }

  heal(): void {
    for (const relay of this.#relays) relay.resume()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#relays.map((relay) => relay.stop()))
    await this.group.remove()
  }

  #delay(relay: TcpProxy): TcpProxy {
    relay.delayMs = roundTripMs / 2
    this.#relays.push(relay)
    return relay
  }
}

export function apply(node: NodeProcess, file: JsonObject): Promise<TestResponse> {
  const text = stringify({ _format_version: '3.0', ...file })
  return succeeds(node.askGateway('POST', '/config/apply', { files: [{ name: 'kong.yml', text }] }))
}

export async function succeeds(pending: Promise<TestResponse>): Promise<TestResponse> {
  const answer = await pending
  if (answer.status >= 300) throw new Error(`answered with ${answer.status}: ${answer.text}`)
  return answer
}

/** The route `/guarded`, which admits the consumers `caller-<i>` with the keys `key-<i>`. */
export function guardedRoute(url: string, consumers: number): JsonObject {
  const plugins = [{ name: 'key-auth' }, { name: 'acl', config: { allow: ['staff'] } }]
  return {
    services: [{ name: 'guarded', url, routes: [{ name: 'guarded', paths: ['/guarded'] }], plugins }],
    consumers: Array.from({ length: consumers }, (_, i) => ({
      username: `caller-${i}`,
      keyauth_credentials: [{ key: `key-${i}` }],
      acls: [{ group: 'staff' }],
    })),
  }
}
