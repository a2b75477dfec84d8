// Records which node has confirmed which change, and checks each response against that.
//
// A node that has confirmed a position has all changes up to it. A request that is sent afterwards must get
// the new status. A request that ends before the write begins must get the old one.
import type { NodeProcess, TestResponse } from '../../support/node/node-process.ts'
import { type Change, keyOf } from './changes.ts'
import type { ProxyClient } from './proxy-client.ts'

export class Ledger {
  /** Responses that contradict a confirmed change, or show one that nobody has made. */
  readonly wrong: string[] = []
  readonly counts = { requests: 0, unanswered: 0, afterChange: 0 }
  readonly #client: ProxyClient
  readonly #changes: ReadonlyMap<number, Change>
  /** The position at which a change was confirmed; infinite from the start of its write until then. */
  readonly #positions = new Map<Change, number>()
  readonly #confirmed = new Map<NodeProcess, number>()

  constructor(changes: readonly Change[], client: ProxyClient) {
    this.#client = client
    this.#changes = new Map(changes.flatMap((change) => change.callers.map((caller) => [caller, change])))
  }

  begin(change: Change): void {
    this.#positions.set(change, Number.POSITIVE_INFINITY)
  }

  /** Records the response to a write, and returns the nodes that it does not list as lagging. */
  confirm(change: Change, { headers }: TestResponse, serving: readonly NodeProcess[]): NodeProcess[] {
    const position = Number(headers.get('x-troop-position'))
    if (!(position > 0)) throw new Error(`no position for ${change.request.slice(0, 2).join(' ')}`)
    this.#positions.set(change, position)
    const lagging = headers.get('x-troop-lagging') ?? ''
    // A node's name contains its cluster address, or `data-plane` for a data plane.
    const confirmers = serving.filter((node) => !lagging.includes(`_${node.clusterAddress ?? 'data-plane'}_`))
    for (const node of confirmers)
      this.#confirmed.set(node, Math.max(position, this.#confirmed.get(node) ?? 0))
    return confirmers
  }

  /** Sends a request. Returns false if the node is down or returns 503, which the guarantee allows. */
  async check(node: NodeProcess, caller: number): Promise<boolean> {
    const change = this.#changes.get(caller)
    const position = (change && this.#positions.get(change)) ?? Number.POSITIVE_INFINITY
    const isDue = position <= (this.#confirmed.get(node) ?? 0)
    const status = await this.#client.statusOf(node, '/', { apikey: keyOf(caller) })
    this.counts.requests++
    if (status === 0 || status === 503) {
      this.counts.unanswered++
      return false
    }
    if (isDue) this.counts.afterChange++
    const isOld = status === (change?.before ?? 200) && !isDue
    const isNew = status === change?.after && this.#positions.has(change)
    if (!isOld && !isNew)
      this.wrong.push(
        `${status} for caller ${caller} at position ${position} from ${node.clusterAddress ?? 'the data plane'}`,
      )
    return true
  }
}
