// The two nodes that the files in test/system/everyday share. They start on first use, and stop at the end of
// the run. Each test uses unique entity names, and leaves both nodes running.
import { join } from 'node:path'
import { expect } from 'chai'
import type { JsonObject } from '../../../src/base/json.ts'
import type { Upstream } from '../../../src/testing/upstream.ts'
import { CommandLine } from '../cli/command-line.ts'
import type { TestDatabase } from '../datastore/postgres.ts'
import { TcpProxy } from '../network/tcp-proxy.ts'
import { root } from '../sources.ts'
import { until } from '../wait.ts'
import { NodeGroup } from './node-group.ts'
import { NodeProcess, type TestResponse } from './node-process.ts'

const tokens = { write: 'sesame-writes', read: 'sesame-reads' }
export const asWriter = { authorization: `Bearer ${tokens.write}` }
export const asReader = { authorization: `Bearer ${tokens.read}` }

const settings = {
  admin_api_tokens: [`deploy:${tokens.write}`],
  admin_api_read_tokens: [`oncall:${tokens.read}`],
  enforce_rbac: true,
  stream_listen: '127.0.0.1:0',
  proxy: { access_log: '/dev/stdout' },
  custom_plugins: ['stamp.mjs', 'lua-stamp'].map((name) => join(root, 'test/system/everyday/plugins', name)),
  // A write waits for a node that a busy machine holds up, and for a killed node only until it counts as
  // failed.
  cluster: { ack_timeout: '60s', suspicion_timeout: '3s' },
}

let started: Promise<SharedCluster> | undefined
const releases: (() => Promise<void>)[] = []

after(async () => {
  for (const release of releases.reverse()) await release()
})

/**
 * Resolves when both nodes run and see each other, even after a test that failed while a node was
 * unreachable.
 */
export async function sharedCluster(): Promise<SharedCluster> {
  started ??= SharedCluster.start()
  const cluster = await started
  await cluster.revive()
  return cluster
}

export class SharedCluster {
  /** Has two workers. */
  readonly one: NodeProcess
  /** Tests may stop this node. */
  readonly two: NodeProcess
  /** Proxies the connections of `two` to Postgres. */
  readonly wire: TcpProxy
  readonly line: CommandLine
  readonly #group: NodeGroup

  private constructor(group: NodeGroup, wire: TcpProxy, line: CommandLine) {
    ;[this.one, this.two] = group.nodes as [NodeProcess, NodeProcess]
    this.wire = wire
    this.line = line
    this.#group = group
  }

  static async start(): Promise<SharedCluster> {
    const group = await NodeGroup.make()
    const { database } = group
    const wire = await TcpProxy.to(database.host, database.port)
    const line = await CommandLine.on(database)
    releases.push(
      () => wire.stop(),
      () => group.remove(),
      () => line.remove(),
    )
    await group.start({ ...settings, workers: 2 })
    group.nodes.push(await NodeProcess.start({ ...database, port: wire.port }, settings))
    return new SharedCluster(group, wire, line)
  }

  get database(): TestDatabase {
    return this.#group.database
  }

  get upstream(): Upstream {
    return this.#group.upstream
  }

  async revive(): Promise<void> {
    await this.#group.revive()
    for (const node of this.#group.nodes)
      await until(
        async () => (await node.ask('GET', '/cluster?status=alive', undefined, asReader)).body.total === 2,
      )
  }

  /** Writes to the Admin API for services and routes of `one`, and expects success. */
  async write(method: string, path: string, body?: JsonObject): Promise<TestResponse> {
    const answer = await this.one.askGateway(method, path, body, asWriter)
    expect(answer.status, answer.text).to.be.below(300)
    return answer
  }

  /**
   * Adds a service for the upstream, and a route with the path `/<name>`. Resolves with the response for the
   * route.
   */
  async addRoute(name: string, url = this.upstream.url): Promise<TestResponse> {
    await this.write('POST', '/services', { name, url })
    return this.write('POST', `/services/${name}/routes`, { name, paths: [`/${name}`] })
  }

  /** Runs a command on the settings of `one`, expects exit code 0, and resolves with the standard output. */
  async troop(...words: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.line.run([...words, '-c', this.one.configPath])
    expect(code, stdout + stderr).to.equal(0)
    return stdout
  }
}
