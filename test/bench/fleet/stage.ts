// The environment ("stage") of the fleet benchmarks: many nodes with default settings on a dedicated
// Postgres. Unlike in cluster/fleet.ts, nodes start all at once, and a failed start is recorded as a result.
import { rm } from 'node:fs/promises'
import { Agent } from 'node:http'
import { systemClock, waitAtMost, withTimeout } from '../../../src/base/clock.ts'
import { describeError } from '../../../src/base/errors.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import { durable, type TestDatabase, type TestServer, testServer } from '../../support/datastore/postgres.ts'
import { freeAddress } from '../../support/network/free-port.ts'
import { type Launch, NodeProcess } from '../../support/node/node-process.ts'
import { Planes } from '../../support/node/planes.ts'
import { ask, type RawRequest, type RawResponse } from '../../support/proxy/raw-http.ts'
import { usageOf } from '../../support/usage.ts'
import { FalseFailureCounter } from './false-failure-counter.ts'
import { PostgresMonitor } from './postgres-monitor.ts'

export interface Version {
  readonly name: string
  readonly how: Launch
}

export interface StageOptions {
  readonly size: number
  readonly how: Launch
  /** How many nodes of `size` are control planes. Default: 0. */
  readonly controlPlanes?: number
}

export interface Starts {
  /** CPU time of each node that started, until it was ready. */
  readonly cpuMs: readonly number[]
  /** The reason for each start that failed or timed out. */
  readonly failures: readonly string[]
}

/** A request without a response after this time has failed, however starved the machine is. */
const requestLimitMs = 30_000
/** A node that was asked to stop is killed after this time. */
const stopLimitMs = 60_000
/** The pause between two attempts of `eventually`, which must not load the nodes. */
const pollMs = 250
/** The kernel kills a node when the benchmark ends, even if the benchmark is killed. */
const tiedToParent = ['setpriv', '--pdeathsig', 'KILL']

/**
 * Starts Postgres and the control planes, hands the stage to `work`, and removes all processes afterwards.
 */
export async function withStage<T>(options: StageOptions, work: (stage: Stage) => Promise<T>): Promise<T> {
  // Postgres allows 100 connections by default.
  const server = await testServer({ ...durable, max_connections: options.size < 100 ? '100' : '150' })
  try {
    const stage = new Stage(server, await Planes.make(await server.database()), options)
    try {
      await stage.startControlPlanes(options.controlPlanes ?? 0)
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
  readonly verdicts = new FalseFailureCounter()
  /** The nodes that a load balancer would use: ready, and not being stopped. */
  readonly serving = new Set<NodeProcess>()
  /** Includes the control planes, whether they run or not. */
  readonly controlPlanes: NodeProcess[] = []
  /**
   * The timeout of a wait for the whole cluster. All nodes share the cores, so it grows with their number.
   */
  readonly limitMs: number
  readonly #planes: Planes
  readonly #how: Launch
  readonly #agent = new Agent({ keepAlive: true, timeout: requestLimitMs })

  constructor(server: TestServer, planes: Planes, { size, how }: StageOptions) {
    this.size = size
    this.server = server
    this.monitor = new PostgresMonitor(planes.group.database)
    this.limitMs = 60_000 + size * 4000
    this.#planes = planes
    this.#how = { ...how, through: tiedToParent }
    planes.group.upstream.answer = (_, response) => response.writeHead(204).end()
  }

  get database(): TestDatabase {
    return this.#planes.group.database
  }

  /** The certificate settings for the links between data planes and control planes. */
  get certificate(): JsonObject {
    return this.#planes.certificate
  }

  /** The serving nodes, in the order in which they became ready. */
  get nodes(): NodeProcess[] {
    return [...this.serving]
  }

  /** Each control plane keeps its port for data planes when it is launched again. */
  async startControlPlanes(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const own = { role: 'control_plane', cluster: { data_plane_listen: await freeAddress() } }
      const closed = { proxy_listen: 'off', proxy_listen_ssl: 'off' }
      this.controlPlanes.push(await this.#prepare({ ...own, ...closed, ...this.certificate }))
    }
    const { failures } = await this.launch(this.controlPlanes)
    if (failures.length > 0) throw new Error(`a control plane cannot start: ${failures[0]}`)
  }

  /** Adds the nodes that are missing from `size`. */
  fill(): Promise<Starts> {
    return this.add(this.size - this.serving.size)
  }

  /** Creates new nodes, and starts them all at once. */
  async add(count: number): Promise<Starts> {
    const nodes: NodeProcess[] = []
    for (let i = 0; i < count; i++) nodes.push(await this.#prepare({}))
    return this.launch(nodes)
  }

  /** Starts nodes that do not run, all at once. */
  async launch(nodes: readonly NodeProcess[]): Promise<Starts> {
    const starts = await Promise.allSettled(nodes.map((node) => this.#launch(node)))
    return {
      cpuMs: starts.flatMap((start) => (start.status === 'fulfilled' ? [start.value] : [])),
      failures: starts.flatMap((start) =>
        start.status === 'rejected' ? [shortenStartError(start.reason)] : [],
      ),
    }
  }

  /** Signals all of `nodes` at once, and waits until they have exited. */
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

  /** Waits until each node has listed all serving nodes as alive. Returns false if that takes too long. */
  formed(): Promise<boolean> {
    const waiting = new Set(this.nodes)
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
  async eventually(condition: () => Promise<boolean>, limitMs = this.limitMs): Promise<boolean> {
    const endMs = systemClock.monotonic() + limitMs
    const attempt = () => withTimeout(systemClock, limitMs, condition(), () => new Error('no result'))
    while (!(await attempt().catch(() => false))) {
      if (systemClock.monotonic() > endMs) return false
      await systemClock.sleep(pollMs)
    }
    return true
  }

  /** Creates the service `shop`, to which the routes of a benchmark lead. */
  createService(): Promise<void> {
    return this.put('/services/shop', { url: this.#planes.group.upstream.url })
  }

  /** Stores an entity that a benchmark needs, with as many attempts as that takes. */
  async put(path: string, body: JsonObject): Promise<void> {
    const [node] = this.nodes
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

  /** Sends a request to a listener of a node, on a keep-alive connection. */
  ask(url: string, target: string, { headers = [], ...asked }: RawRequest = {}): Promise<RawResponse> {
    const { host, port } = new URL(url)
    const request = { ...asked, headers: ['Host', host, ...headers], agent: this.#agent }
    const silence = () => new Error(`no response to ${target} within ${requestLimitMs} ms`)
    return withTimeout(systemClock, requestLimitMs, ask(Number(port), target, request), silence)
  }

  /** Does not drop the database, since its server may be stopped, and is removed next. */
  async remove(): Promise<void> {
    const { group, dir } = this.#planes
    await Promise.all(group.nodes.map((node) => node.remove()))
    this.#agent.destroy()
    await Promise.all([this.monitor.stop(), group.upstream.stop(), rm(dir, { recursive: true })])
  }

  /** Creates a node with Postgres, and without the longer timeouts that tests have. */
  async #prepare(own: JsonObject): Promise<NodeProcess> {
    const { host, port, user, password, database } = this.database
    const settings = { postgres: { host, port, user, password, database }, admin_listen: '127.0.0.1:0' }
    const node = await NodeProcess.prepare(this.database, { ...settings, ...own }, this.#how)
    this.#planes.group.nodes.push(node)
    return node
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
function shortenStartError(error: unknown): string {
  const [first, ...output] = describeError(error).trim().split('\n')
  return [first, ...output.slice(-2)].join(' ').slice(0, 600)
}
