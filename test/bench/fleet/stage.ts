// Many nodes with default settings on a Postgres of their own. Unlike in cluster/fleet.ts, nodes start all at
// once, and a start that fails is a result.
import { Agent } from 'node:http'
import { systemClock, waitAtMost, withTimeout } from '../../../src/base/clock.ts'
import { describeError } from '../../../src/base/errors.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { durable, type TestDatabase, type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import { type Launch, NodeProcess } from '../../support/node/node-process.ts'
import { ask, type RawRequest, type RawResponse } from '../../support/proxy/raw-http.ts'
import { usageOf } from '../../support/usage.ts'
import { PostgresMonitor } from './postgres-monitor.ts'
import { Verdicts } from './verdicts.ts'

export interface StageOptions {
  readonly size: number
  readonly how: Launch
}

export interface Starts {
  /** CPU time of each node that started, until it was ready. */
  readonly cpuMs: readonly number[]
  /** The reason for each start that gave up or did not end in time. */
  readonly failures: readonly string[]
}

/** A request without a response after this time has failed, however starved the machine is. */
const requestLimitMs = 30_000
/** A node that was asked to stop is killed after this time. */
const stopLimitMs = 60_000
/** Between two attempts of `eventually`, which must not load the nodes. */
const pollMs = 250
/** The kernel kills a node when the benchmark ends, even if the benchmark is killed. */
const tiedToParent = ['setpriv', '--pdeathsig', 'KILL']

/** Starts Postgres, hands a stage without nodes to `work`, and removes all processes afterwards. */
export async function withStage<T>(options: StageOptions, work: (stage: Stage) => Promise<T>): Promise<T> {
  // Postgres allows 100 connections by default.
  const server = await testServer({ ...durable, max_connections: options.size < 100 ? '100' : '150' })
  try {
    const stage = new Stage(server, await NodeGroup.make(await server.database()), options)
    try {
      return await work(stage)
    } finally {
      await stage.remove()
    }
  } finally {
    await server.remove()
  }
}

export class Stage {
  readonly size: number
  readonly server: TestServer
  readonly monitor: PostgresMonitor
  readonly verdicts = new Verdicts()
  /** The nodes that a load balancer would use: ready, and not told to end. */
  readonly serving = new Set<NodeProcess>()
  /** The bound of a wait for the whole cluster. A crowd shares the cores, so the bound grows with it. */
  readonly limitMs: number
  readonly #group: NodeGroup
  readonly #how: Launch
  readonly #agent = new Agent({ keepAlive: true, timeout: requestLimitMs })

  constructor(server: TestServer, group: NodeGroup, { size, how }: StageOptions) {
    this.size = size
    this.server = server
    this.monitor = new PostgresMonitor(group.database)
    this.limitMs = 60_000 + size * 4000
    this.#group = group
    this.#how = { ...how, through: tiedToParent }
    group.upstream.answer = (_, response) => response.writeHead(204).end()
  }

  get database(): TestDatabase {
    return this.#group.database
  }

  /** Makes new nodes, and starts them all at once. */
  async add(count: number): Promise<Starts> {
    const { host, port, user, password, database } = this.database
    // Without the longer timeouts that tests have.
    const settings = { postgres: { host, port, user, password, database }, admin_listen: '127.0.0.1:0' }
    const { nodes } = this.#group
    for (let i = 0; i < count; i++) nodes.push(await NodeProcess.prepare(this.database, settings, this.#how))
    return this.launch(nodes.slice(-count))
  }

  /** Starts nodes that do not run, all at once. */
  async launch(nodes: readonly NodeProcess[]): Promise<Starts> {
    const starts = await Promise.allSettled(nodes.map((node) => this.#launch(node)))
    return {
      cpuMs: starts.flatMap((start) => (start.status === 'fulfilled' ? [start.value] : [])),
      failures: starts.flatMap((start) => (start.status === 'rejected' ? [lastWords(start.reason)] : [])),
    }
  }

  /** Signals all of `nodes` at once, and waits until they have ended. */
  async end(nodes: readonly NodeProcess[], signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.verdicts.expectEnd(nodes)
    const endings = nodes.map(async (node) => {
      this.serving.delete(node)
      node.signal(signal)
      await waitAtMost(
        systemClock,
        stopLimitMs,
        node.ended().then(() => {}),
      )
      node.signal('SIGKILL')
      await node.ended()
      this.verdicts.unwatch(node)
    })
    await Promise.all(endings)
  }

  /** Waits until each serving node has listed all of them as alive. Returns false if that takes too long. */
  formed(): Promise<boolean> {
    const waiting = new Set(this.serving)
    return this.eventually(async () => {
      for (const node of waiting) {
        const { body } = await this.ask(node.admin, '/cluster?status=alive')
        if (JSON.parse(body).total !== this.serving.size) return false
        waiting.delete(node)
      }
      return true
    })
  }

  /**
   * Returns false if `condition` has not held within `limitMs`. A condition that throws does not hold yet.
   */
  async eventually(condition: () => Promise<boolean>): Promise<boolean> {
    const endMs = systemClock.monotonic() + this.limitMs
    const attempt = () => withTimeout(systemClock, this.limitMs, condition(), () => new Error('no result'))
    while (!(await attempt().catch(() => false))) {
      if (systemClock.monotonic() > endMs) return false
      await systemClock.sleep(pollMs)
    }
    return true
  }

  /** Creates the service `shop`, to which the routes of a benchmark lead. */
  createService(): Promise<void> {
    return this.put('/services/shop', { url: this.#group.upstream.url })
  }

  /** Stores an entity that a benchmark needs, with as many attempts as that takes. */
  async put(path: string, body: JsonObject): Promise<void> {
    const [node] = this.serving
    let status = 0
    const isStored = await this.eventually(async () => {
      status = (await this.write(node as NodeProcess, 'PUT', path, body)).status
      return status < 300
    })
    if (!isStored) throw new Error(`PUT ${path} failed, last with status ${status}`)
  }

  /** Sends a change to the Admin API for services and routes. */
  write(node: NodeProcess, method: string, path: string, body: JsonObject = {}): Promise<RawResponse> {
    const headers = ['Content-Type', 'application/json']
    return this.ask(node.gatewayAdmin, path, { method, headers, body: JSON.stringify(body) })
  }

  /** Sends a request to a listener of a node, on a connection that is kept. */
  ask(url: string, target: string, { headers = [], ...asked }: RawRequest = {}): Promise<RawResponse> {
    const { host, port } = new URL(url)
    const request = { ...asked, headers: ['Host', host, ...headers], agent: this.#agent }
    const silence = () => new Error(`no response to ${target} within ${requestLimitMs} ms`)
    return withTimeout(systemClock, requestLimitMs, ask(Number(port), target, request), silence)
  }

  /** Does not drop the database, since its server may be stopped, and is removed next. */
  async remove(): Promise<void> {
    await Promise.all(this.#group.nodes.map((node) => node.remove()))
    this.#agent.destroy()
    await Promise.all([this.monitor.stop(), this.#group.upstream.stop()])
  }

  /** Returns the CPU time of the start. */
  async #launch(node: NodeProcess): Promise<number> {
    const launched = node.launch()
    this.verdicts.watch(node)
    const late = () => new Error(`not ready after ${this.limitMs / 1000} s:\n${node.output}`)
    try {
      await withTimeout(systemClock, this.limitMs, launched, late)
      const { cpuMs } = await usageOf(node.pid)
      this.serving.add(node)
      return cpuMs
    } catch (error) {
      await this.end([node], 'SIGKILL')
      throw error
    }
  }
}

/** Shortens the error of a start, which has the node's whole output, to its first line and its last two. */
function lastWords(error: unknown): string {
  const [first, ...output] = describeError(error).trim().split('\n')
  return [first, ...output.slice(-2)].join(' ').slice(0, 600)
}
