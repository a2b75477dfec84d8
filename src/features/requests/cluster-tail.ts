// One viewer's `troop tail`, on the node that the viewer is connected to. Each round calls every node
// separately, so a slow node delays no other.
//
// Invariant: each request that matches the filter is either sent, or counted in a `gap` event, or its node is
// reported in a `node` event.

import type { Cluster } from '../../cluster/cluster.ts'
import { loggedRequestOf, type NodeState } from '../../reports/request-record.ts'
import { roundRecordsMax, type TailBatch, tailMethod, tailReply } from './node-watches.ts'
import type { RequestTail, TailOptions } from './request-stream.ts'

interface WatchedNode {
  /** The node has no state until its first call has ended. */
  state: NodeState | undefined
  isCallPending: boolean
  last: Pick<TailBatch, 'batch' | 'matched'> | undefined
}

export class ClusterTail implements RequestTail {
  readonly #cluster: Pick<Cluster, 'nodeNames' | 'call'>
  readonly #id: string
  readonly #options: TailOptions
  readonly #nodes = new Map<string, WatchedNode>()
  #isReady = false
  /** The number of records that this round may still send. */
  #recordsLeft = 0
  #omitted = 0

  /** @param id  unique in the cluster */
  constructor(cluster: Pick<Cluster, 'nodeNames' | 'call'>, id: string, options: TailOptions) {
    this.#cluster = cluster
    this.#id = id
    this.#options = options
  }

  poll(): void {
    const { filter, onEvent } = this.#options
    if (this.#omitted > 0) onEvent(['gap', { left_out: this.#omitted }])
    this.#omitted = 0
    this.#recordsLeft = roundRecordsMax
    this.#syncNodeList()
    const recordsMax = Math.max(1, Math.floor(roundRecordsMax / Math.max(1, this.#nodes.size)))
    // A control plane relays calls with the same object in one message.
    const params = { id: this.#id, filter, recordsMax }
    for (const [name, node] of this.#nodes) if (!node.isCallPending) void this.#pollNode(name, node, params)
  }

  #syncNodeList(): void {
    const { node: only, onEvent } = this.#options
    const names = new Set(this.#cluster.nodeNames().filter((name) => only === undefined || name === only))
    for (const name of names)
      if (!this.#nodes.has(name))
        this.#nodes.set(name, { state: undefined, isCallPending: false, last: undefined })
    for (const [name, { isCallPending }] of this.#nodes) {
      if (names.has(name) || isCallPending) continue
      this.#nodes.delete(name)
      onEvent(['node', { node: name, state: 'left' }])
    }
  }

  /** A failed call becomes the state of its node, so the promise never rejects. */
  async #pollNode(name: string, node: WatchedNode, params: object): Promise<void> {
    node.isCallPending = true
    const reply = await this.#cluster.call(name, tailMethod, params).then(
      (value) => tailReply.safeParse(value).data ?? 'silent',
      () => 'silent' as const,
    )
    node.isCallPending = false
    if (typeof reply === 'object') this.#takeBatch(name, node, reply)
    else this.#setState(name, node, reply)
    if (!this.#isReady) this.#emitReadyIfDue()
  }

  #takeBatch(name: string, node: WatchedNode, { batch, matched, records }: TailBatch): void {
    const { onEvent } = this.#options
    const { last } = node
    const continues = last !== undefined && batch > last.batch && matched >= last.matched
    // While a node did not respond, its watch may have expired, restarted and reached a higher batch number.
    if (last && (!continues || node.state !== 'watched'))
      onEvent(['node', { node: name, state: 'interrupted' }])
    else this.#setState(name, node, 'watched')
    node.state = 'watched'
    node.last = { batch, matched }
    const sent = records.slice(0, this.#recordsLeft)
    this.#recordsLeft -= sent.length
    this.#omitted += Math.max(0, matched - (continues ? last.matched : 0) - sent.length)
    for (const record of sent) onEvent(['request', loggedRequestOf(record, name)])
  }

  #setState(name: string, node: WatchedNode, state: NodeState): void {
    // The `ready` event covers the nodes that are watched from the start.
    const isExpected = state === 'watched' && node.state === undefined && !this.#isReady
    if (state !== node.state && !isExpected) this.#options.onEvent(['node', { node: name, state }])
    node.state = state
  }

  #emitReadyIfDue(): void {
    const states = [...this.#nodes.values()].map(({ state }) => state)
    if (states.includes(undefined)) return
    this.#isReady = true
    const watched = states.filter((state) => state === 'watched').length
    this.#options.onEvent(['ready', { watched, nodes: states.length }])
  }
}
