// One viewer's `troop tail`, on the node that it has asked. Each round calls every node on its own, so a slow
// node delays no other.
//
// Invariant: each request that fits the filter is sent, or counted in a `gap`, or its node is named.

import type { Cluster } from '../../cluster/cluster.ts'
import { isUnknownMethod } from '../../cluster/query-definition.ts'
import { loggedRequestOf, type NodeState } from '../../reports/request-record.ts'
import { roundRecordsMax, type TailBatch, tailAnswer, tailMethod } from './node-watches.ts'
import type { RequestTail, TailOptions } from './request-stream.ts'

interface WatchedNode {
  /** The node has no state until its first call has ended. */
  state: NodeState | undefined
  isAsked: boolean
  last: Pick<TailBatch, 'batch' | 'matched'> | undefined
}

export class ClusterTail implements RequestTail {
  readonly #cluster: Pick<Cluster, 'nodeNames' | 'call'>
  readonly #id: string
  readonly #options: TailOptions
  readonly #nodes = new Map<string, WatchedNode>()
  #isReady = false
  /** The records that this round may still send. */
  #room = 0
  #leftOut = 0

  /** @param id  unique in the cluster */
  constructor(cluster: Pick<Cluster, 'nodeNames' | 'call'>, id: string, options: TailOptions) {
    this.#cluster = cluster
    this.#id = id
    this.#options = options
  }

  poll(): void {
    const { filter, onEvent } = this.#options
    if (this.#leftOut > 0) onEvent(['gap', { left_out: this.#leftOut }])
    this.#leftOut = 0
    this.#room = roundRecordsMax
    this.#followRoster()
    const recordsMax = Math.max(1, Math.floor(roundRecordsMax / Math.max(1, this.#nodes.size)))
    // A carrier relays calls with the same object in one message.
    const question = { id: this.#id, filter, recordsMax }
    for (const [name, node] of this.#nodes) if (!node.isAsked) void this.#ask(name, node, question)
  }

  #followRoster(): void {
    const { node: only, onEvent } = this.#options
    const names = new Set(this.#cluster.nodeNames().filter((name) => only === undefined || name === only))
    for (const name of names)
      if (!this.#nodes.has(name)) this.#nodes.set(name, { state: undefined, isAsked: false, last: undefined })
    for (const [name, { isAsked }] of this.#nodes) {
      if (names.has(name) || isAsked) continue
      this.#nodes.delete(name)
      onEvent(['node', { node: name, state: 'left' }])
    }
  }

  /** A failed call becomes the state of its node, so the promise never rejects. */
  async #ask(name: string, node: WatchedNode, question: object): Promise<void> {
    node.isAsked = true
    const answer = await this.#cluster.call(name, tailMethod, question).then(
      (value) => tailAnswer.safeParse(value).data ?? 'silent',
      (error) => (isUnknownMethod(error) ? 'old' : 'silent'),
    )
    node.isAsked = false
    if (typeof answer === 'object') this.#takeBatch(name, node, answer)
    else this.#setState(name, node, answer)
    if (!this.#isReady) this.#tellIfReady()
  }

  #takeBatch(name: string, node: WatchedNode, { batch, matched, records }: TailBatch): void {
    const { onEvent } = this.#options
    const { last } = node
    const continues = last !== undefined && batch > last.batch && matched >= last.matched
    // While a node did not answer, its watch may have expired, restarted and reached a higher batch number.
    if (last && (!continues || node.state !== 'watched'))
      onEvent(['node', { node: name, state: 'interrupted' }])
    else this.#setState(name, node, 'watched')
    node.state = 'watched'
    node.last = { batch, matched }
    const sent = records.slice(0, this.#room)
    this.#room -= sent.length
    this.#leftOut += Math.max(0, matched - (continues ? last.matched : 0) - sent.length)
    for (const record of sent) onEvent(['request', loggedRequestOf(record, name)])
  }

  #setState(name: string, node: WatchedNode, state: NodeState): void {
    // `ready` stands for the nodes that are watched from the start.
    const isExpected = state === 'watched' && node.state === undefined && !this.#isReady
    if (state !== node.state && !isExpected) this.#options.onEvent(['node', { node: name, state }])
    node.state = state
  }

  #tellIfReady(): void {
    const states = [...this.#nodes.values()].map(({ state }) => state)
    if (states.includes(undefined)) return
    this.#isReady = true
    const watched = states.filter((state) => state === 'watched').length
    this.#options.onEvent(['ready', { watched, nodes: states.length }])
  }
}
