// Collects the status of the local cluster's nodes for the terminal.
import { systemClock } from '../../base/clock.ts'
import type { MemberPosition } from '../../reports/node-reports.ts'
import type { LocalNode } from './local-node.ts'

/** Undefined and null stand for unknown. */
export interface NodeView {
  readonly number: number
  readonly proxy: string
  readonly admin: string
  readonly pid: number | undefined
  readonly status: string | undefined
  readonly applied: number | null
  /** Number of events not applied yet. */
  readonly lag: number | null
  /** Newest change applied since the cluster started. */
  readonly change: NewestChange | undefined
}

export interface NewestChange {
  readonly agoMs: number
  /** Delivery path: `write`, `push`, `notify` and so on. */
  readonly path: string
  /** Milliseconds between commit and application. */
  readonly tookMs: number
}

export type ObservedNode = Pick<LocalNode, 'number' | 'proxy' | 'admin' | 'pid' | 'name' | 'positions'>

export class Overview {
  readonly #nodes: readonly ObservedNode[]
  /** Index of the node that responded last. */
  #lastResponder = 0
  readonly #known = new Map<
    string,
    { position: MemberPosition; change?: Omit<NewestChange, 'agoMs'>; seenMs: number }
  >()

  constructor(nodes: readonly ObservedNode[]) {
    this.#nodes = nodes
  }

  /** Takes the positions from the first node that responds. */
  async poll(signal: AbortSignal): Promise<readonly NodeView[]> {
    const positions = await this.#queryPositions(signal)
    for (const position of positions) this.#recordPosition(position)
    return Promise.all(
      this.#nodes.map(async (node): Promise<NodeView> => {
        const [pid, name] = await Promise.all([node.pid(), node.name()])
        const { status, applied = null, lag = null } = positions.find((one) => one.name === name) ?? {}
        const { number, proxy, admin } = node
        return { number, proxy, admin, pid, status, applied, lag, change: this.#changeOf(name) }
      }),
    )
  }

  async #queryPositions(signal: AbortSignal): Promise<readonly MemberPosition[]> {
    for (let i = 0; i < this.#nodes.length && !signal.aborted; i++) {
      const number = (this.#lastResponder + i) % this.#nodes.length
      // The node may have been stopped on purpose, so the next one is queried.
      const positions = await (this.#nodes[number] as ObservedNode).positions().catch(() => [])
      if (positions.length === 0) continue
      this.#lastResponder = number
      return positions
    }
    return []
  }

  /** Recognises the delivery path of a change by its new propagation time. */
  #recordPosition(position: MemberPosition): void {
    const before = this.#known.get(position.name)
    if (before && before.position.applied === position.applied) return
    const paths = Object.entries(position.propagationMs)
    const [path, tookMs] = paths.find(([path, ms]) => before?.position.propagationMs[path] !== ms) ?? []
    const change = before && path !== undefined && tookMs !== undefined ? { path, tookMs } : undefined
    this.#known.set(position.name, { position, ...(change && { change }), seenMs: systemClock.monotonic() })
  }

  #changeOf(name: string | undefined): NewestChange | undefined {
    const { change, seenMs = 0 } = this.#known.get(name ?? '') ?? {}
    return change && { ...change, agoMs: systemClock.monotonic() - seenMs }
  }
}
