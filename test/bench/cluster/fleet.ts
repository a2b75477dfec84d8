// The nodes of a benchmark: real processes on one datastore, each of which has discovered all others before
// anything is measured.
import { Agent } from 'node:http'
import { systemClock, withTimeout } from '../../../src/base/clock.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import type { TestDatabase, TestServer } from '../../support/datastore/postgres.ts'
import { NodeGroup } from '../../support/node/node-group.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { ask, type RawRequest, type RawResponse } from '../../support/proxy/raw-http.ts'
import { until } from '../../support/wait.ts'

export interface FleetOptions {
  readonly size: number
  /** Settings in the `cluster` section. */
  readonly settings?: JsonObject
  /** True if nodes do not discover each other: each is in its own cluster, on the same datastore. */
  readonly apart?: boolean
}

/** The number of nodes that start at once: one per core of a small machine. */
const starters = 2
/** 30 nodes need 120 connections, of the 200 that the server allows. */
const poolSize = 3
/** The minimum that a node accepts, so that 30 nodes fit on a small machine. */
const leastMemory = { workers: 1, memory_cache_size: 32 }
/** Nodes that do not agree by then are broken, and are not worth measuring. */
const listLimitMs = 60_000

/** Starts nodes on a fresh database of `server`, hands them to `work`, and removes them afterwards. */
export async function withFleet<T>(
  server: TestServer,
  options: FleetOptions,
  work: (fleet: Fleet) => Promise<T>,
): Promise<T> {
  const fleet = new Fleet(await NodeGroup.make(await server.database()))
  try {
    await fleet.start(options)
    return await work(fleet)
  } finally {
    await fleet.remove()
  }
}

export class Fleet {
  readonly #group: NodeGroup
  readonly #agents = new Set<Agent>()
  /** How much of each node's output has been searched for reports of failed members. */
  readonly #lookedThrough = new Map<NodeProcess, number>()
  #alarms = 0

  constructor(group: NodeGroup) {
    this.#group = group
    // The shortest possible response, so that the measurement reflects the node alone.
    group.upstream.answer = (_, response) => response.writeHead(204).end()
  }

  get database(): TestDatabase {
    return this.#group.database
  }

  get nodes(): readonly NodeProcess[] {
    return this.#group.nodes
  }

  get upstreamUrl(): string {
    return this.#group.upstream.url
  }

  async start({ size, settings, apart = false }: FleetOptions): Promise<void> {
    let left = size
    const cluster = { ...settings, 'auto-join': !apart }
    const startInTurn = async () => {
      while (left-- > 0) await this.#startNode(cluster)
    }
    // Waits for all starts before it reports a failure, so that no node starts after `remove` has run.
    const lanes = await Promise.allSettled(Array.from({ length: starters }, startInTurn))
    for (const lane of lanes) if (lane.status === 'rejected') throw lane.reason
    await this.list(this.nodes, 'alive', apart ? 1 : size)
  }

  /** Waits until each of `nodes` lists `count` members with that status. */
  async list(nodes: readonly NodeProcess[], status: 'alive' | 'failed', count: number): Promise<void> {
    const lists = async (node: NodeProcess) =>
      (await node.ask('GET', `/cluster?status=${status}`)).body.total === count
    // Queries one node at a time, since nodes are busy while they form a cluster.
    const listed = (async () => {
      for (const node of nodes) await until(() => lists(node))
    })()
    await withTimeout(
      systemClock,
      listLimitMs,
      listed,
      () => new Error(`not all nodes list ${count} as ${status}`),
    )
  }

  /** Returns a client with one keep-alive connection to a node's proxy or Admin API. */
  client(url: string): (target: string, asked?: RawRequest) => Promise<RawResponse> {
    const { host, port } = new URL(url)
    const agent = new Agent({ keepAlive: true, maxSockets: 1 })
    this.#agents.add(agent)
    return (target, { headers = [], ...asked } = {}) =>
      ask(Number(port), target, { ...asked, headers: ['Host', host, ...headers], agent })
  }

  /** Restarts a node that has exited. */
  async relaunch(node: NodeProcess): Promise<void> {
    this.#lookThrough(node)
    this.#lookedThrough.delete(node)
    await node.launch()
  }

  /** Returns how often nodes marked a member as failed since the last call. */
  takeAlarms(): number {
    for (const node of this.nodes) this.#lookThrough(node)
    const alarms = this.#alarms
    this.#alarms = 0
    return alarms
  }

  /** Turns off change notifications for all nodes. */
  silence(): Promise<void> {
    return this.#group.silence()
  }

  async remove(): Promise<void> {
    for (const agent of this.#agents) agent.destroy()
    await this.#group.remove()
  }

  #startNode(cluster: JsonObject): Promise<NodeProcess> {
    const { host, port, user, password, database } = this.database
    const postgres = { host, port, user, password, database, pool_size: poolSize }
    return this.#group.start({ ...leastMemory, postgres, cluster })
  }

  #lookThrough(node: NodeProcess): void {
    const unread = node.output.slice(this.#lookedThrough.get(node) ?? 0)
    this.#alarms += [...unread.matchAll(/"msg":"member failed"/g)].length
    this.#lookedThrough.set(node, node.output.length)
  }
}
