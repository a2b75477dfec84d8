// Coordinates one shadow run, in which all nodes compare how live requests are handled now with how a planned
// change would handle them. It runs on the node that received the Admin API request. Each node is polled
// separately, so a slow node delays only the report.
import type { Clock } from '../../base/clock.ts'
import type { Position } from '../../base/stamp.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { aliveByAge } from '../../cluster/membership/member.ts'
import type { ShadowFindings, ShadowReport } from '../../reports/shadow-report.ts'
import { type ShadowCall, type ShadowReply, shadowMethod, shadowReply } from './node-shadow.ts'
import { type ShadowedNode, type SummaryOptions, summaryOf } from './shadow-summary.ts'

export interface ClusterShadowOptions extends SummaryOptions {
  readonly cluster: Pick<Cluster, 'nodeNames' | 'members' | 'call'>
  readonly clock: Clock
  /** The id is unique in the cluster. */
  readonly id: string
  readonly position: Position
  /** Each node compares requests for at least this long, once its tables are ready. */
  readonly durationMs: number
  /** Aborts when the caller has disconnected. */
  readonly signal: AbortSignal
}

const roundMs = 500
/** A slow regular expression in the plan can block a worker, so the first node runs alone for this long. */
const leadMs = 1000
/** A node may take this long to catch up and to copy 100,000 routes while it serves traffic. */
const preparingMsMax = 120_000
/** A node or a worker is abandoned after this many consecutive calls without a reply. */
const missesMax = 4
/** The plan is sent in parts. Each part must cross a slow link within the time limit of one call. */
const partCharacters = 100_000
/**
 * The most routes whose requests are compared with priority. Each of them can make a worker buffer requests.
 */
const urgentRoutesMax = 256

export class ClusterShadow {
  readonly #options: ClusterShadowOptions
  readonly #comparedRoutes = new Set<string>()
  /** True once a node has found a slow pattern, which ends the run on all nodes. */
  #isSlow = false

  constructor(options: ClusterShadowOptions) {
    this.#options = options
  }

  async run(): Promise<ShadowReport> {
    const { cluster } = this.#options
    // All callers begin at the oldest node, so that two concurrent runs conflict there.
    const alive = aliveByAge(cluster.members()).map(({ name }) => name)
    const names = new Set([...alive, ...cluster.nodeNames()])
    const nodes = [...names].map((name): ShadowedNode => ({ name, state: 'unasked' }))
    const notStarted = [...nodes]
    const following: Promise<void>[] = []
    const startOthers = () => following.push(...notStarted.splice(0).map((node) => this.#runOnNode(node)))
    for (let first = notStarted.shift(); first && !this.#hasEnded; first = notStarted.shift()) {
      await this.#runOnNode(first, startOthers)
      // A first node that fails after it has begun may have failed because of the plan.
      if (first.state === 'busy' || first.findings) break
    }
    await Promise.all(following)
    return summaryOf(this.#options, nodes, this.#comparedRoutes)
  }

  get #hasEnded(): boolean {
    return this.#isSlow || this.#options.signal.aborted
  }

  /** @param onProven  set for the first node, and called once that node has run for `leadMs` without harm */
  async #runOnNode(node: ShadowedNode, onProven?: () => void): Promise<void> {
    const { plan, cluster, id } = this.#options
    let offset = 0
    do {
      await this.#callNode(node, {
        step: 'load',
        offset,
        part: plan.patches.slice(offset, offset + partCharacters),
      })
      offset += partCharacters
    } while (offset < plan.patches.length && node.state === 'preparing' && !this.#hasEnded)
    if (node.state === 'preparing') await this.#poll(node, onProven)
    // A node that misses this call ends its run by itself.
    await cluster.call(node.name, shadowMethod, { id, call: { step: 'end' } }).catch(() => undefined)
  }

  async #poll(node: ShadowedNode, onProven: (() => void) | undefined): Promise<void> {
    const { clock, plan, position, durationMs, signal } = this.#options
    const urgentRoutes = plan.routes.slice(0, urgentRoutesMax).map(({ id }) => id)
    const readyByMs = clock.monotonic() + preparingMsMax
    let runningSinceMs: number | undefined
    while (!this.#hasEnded) {
      await this.#callNode(node, { step: 'poll', position, urgentRoutes: node.findings ? [] : urgentRoutes })
      const now = clock.monotonic()
      if (node.state === 'running' && !this.#hasEnded) {
        runningSinceMs ??= now
        node.observedMs = now - runningSinceMs
        const startMs = runningSinceMs + (onProven ? leadMs : 0)
        if (now >= startMs) onProven?.()
        if (now >= startMs + durationMs) return
      } else if (node.state !== 'preparing' || now > readyByMs) return
      await clock.sleep(roundMs, signal)
    }
  }

  /** Sets the state of the node, and never rejects. */
  async #callNode(node: ShadowedNode, call: ShadowCall): Promise<void> {
    const { cluster, id, clock, signal } = this.#options
    for (let misses = 1; ; misses++) {
      const { state, findings }: Omit<ShadowedNode, 'name'> = await cluster
        .call(node.name, shadowMethod, { id, call })
        .then((value): ShadowReply => shadowReply.parse(value))
        .catch(() => ({ state: 'silent' }) as const)
      node.state = state
      if (findings) this.#recordFindings(node, findings)
      if ((state !== 'silent' && state !== 'stalled') || misses === missesMax || this.#hasEnded) return
      await clock.sleep(roundMs, signal)
    }
  }

  #recordFindings(node: ShadowedNode, findings: ShadowFindings): void {
    node.findings = findings
    for (const id of findings.routes) this.#comparedRoutes.add(id)
    this.#isSlow ||= findings.groups.some(({ kind }) => kind === 'slow')
  }
}
