// The writes and requests that go on during the faults. Each write is checked on every node as soon as it is
// acknowledged.
import { systemClock } from '../../../src/base/clock.ts'
import { codeOf } from '../../../src/base/errors.ts'
import type { JsonObject } from '../../../src/base/json.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { until } from '../../support/wait.ts'
import { type Acknowledged, classifyResponse, Ledger } from './ledger.ts'
import type { Stage } from './stage.ts'

/** Sixty nodes on two cores must have time left to start and to probe each other. */
const writePauseMs = 250
const visitPauseMs = 1000

const noCounts = { requests: 0, stale: 0, writes: 0, failedWrites: 0 }

export class Clients {
  readonly ledger = new Ledger()
  /** Describes each stale response. */
  readonly staleResponses: string[] = []
  /** For each failed request, its status or the reason that it got no response. */
  readonly failures: string[] = []
  readonly #stage: Stage
  readonly #names = new Map<NodeProcess, string>()
  #counts = { ...noCounts }
  #loops: Promise<void>[] = []
  #turn = 0
  #isStopped = false

  constructor(stage: Stage) {
    this.#stage = stage
  }

  async start(): Promise<void> {
    await this.#stage.createService()
    await this.#stage.put('/consumers/caller', {})
    await this.#stage.put('/services/shop/routes/guarded', { paths: ['/guarded'] })
    const guard = { name: 'key-auth', route: { name: 'guarded' } }
    await this.#stage.put('/plugins/00000000-0000-4000-8000-000000000001', guard)
    this.#loops = [this.#keepWriting(), this.#keepVisiting()]
    await until(() => this.#counts.requests > 0)
  }

  /** Returns the counts since the last call. */
  takeCounts(): typeof noCounts {
    const counts = this.#counts
    this.#counts = { ...noCounts }
    return counts
  }

  /**
   * Waits for a new write that lists none of the serving nodes as lagging. Returns false if that takes too
   * long.
   */
  confirmedByAll(): Promise<boolean> {
    const from = this.ledger.writes.length
    return this.#stage.eventually(async () => {
      const names = [...this.#stage.serving].map((node) => this.#nameOf(node))
      return this.ledger.writes
        .slice(from)
        .some(({ lagging }) => !names.some((name) => name && lagging.includes(name)))
    })
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
  }

  /**
   * Routes are in the memory of every node, whereas keys are looked up and cached. Both kinds are checked.
   */
  async #keepWriting(): Promise<void> {
    for (let round = 0; !this.#isStopped; round++) {
      const [route, key] = [`route-${round}`, `key-${round}`]
      const created = await this.#write('POST', '/services/shop/routes', {
        name: route,
        paths: [`/${route}/`],
      })
      if (created) await this.#check({ kind: 'route', name: route, lagging: created.lagging })
      const issued = await this.#write('POST', '/consumers/caller/key-auth', { key })
      if (!issued) continue
      // The check also makes every node cache the key before it is revoked.
      await this.#check({ kind: 'key', name: key, lagging: issued.lagging })
      const revoked = await this.#write('DELETE', `/consumers/caller/key-auth/${key}`)
      if (revoked) await this.#check({ kind: 'revocation', name: key, lagging: revoked.lagging })
    }
  }

  /** These requests go on while writes fail, and reach nodes that have started since the last write. */
  async #keepVisiting(): Promise<void> {
    for (let round = 0; !this.#isStopped; round++) {
      // Every other round checks an older write, which a node could lose in a restart.
      const age = round % 2 === 0 ? 0 : round
      await this.#onAll((node) => this.#visit(node, 'route', age))
      await this.#onAll((node) => this.#visit(node, 'revocation', age))
      await systemClock.sleep(visitPauseMs)
    }
  }

  /** Writes through the next node in turn. Returns undefined if the write was not acknowledged. */
  async #write(method: string, path: string, body?: JsonObject): Promise<{ lagging: string[] } | undefined> {
    await systemClock.sleep(writePauseMs)
    const nodes = this.#stage.nodes
    const node = nodes[this.#turn++ % nodes.length]
    const response = node && (await this.#stage.write(node, method, path, body).catch(() => undefined))
    this.#counts.writes++
    if (response && response.status < 300)
      return { lagging: String(response.headers['x-troop-lagging'] ?? '').split(', ') }
    this.#counts.failedWrites++
    return undefined
  }

  async #check(write: Acknowledged): Promise<void> {
    this.ledger.writes.push(write)
    await this.#onAll((node) => this.#visit(node, write.kind))
  }

  async #visit(node: NodeProcess, kind: Acknowledged['kind'], age = 0): Promise<void> {
    const name = this.#nameOf(node)
    const write = name === undefined ? undefined : this.ledger.owedBy(name, kind, age)
    if (!write) return
    const target = kind === 'route' ? `/${write.name}/` : `/guarded?apikey=${write.name}`
    const status = await this.#request(node, target)
    const outcome = classifyResponse(write, status)
    this.#counts.requests++
    // A request to a node that was stopped meanwhile may fail.
    if (outcome === 'failed' && this.#stage.serving.has(node)) this.failures.push(String(status))
    if (outcome !== 'stale') return
    this.#counts.stale++
    this.staleResponses.push(`${name} answered ${target} with ${status}`)
  }

  /** Returns the status, or the reason that there was no response. */
  #request(node: NodeProcess, target: string): Promise<number | string> {
    return this.#stage.ask(node.proxy, target).then(
      ({ status }) => status,
      (error) => codeOf(error) ?? 'timeout',
    )
  }

  async #onAll(act: (node: NodeProcess) => Promise<unknown>): Promise<void> {
    await Promise.all(this.#stage.nodes.map(act))
  }

  /**
   * A node keeps its name over restarts. The name is unknown until the node has first logged its
   * registration.
   */
  #nameOf(node: NodeProcess): string | undefined {
    const name =
      this.#names.get(node) ??
      /"name":"([^"]+)","address":"[^"]+","life":\d+,"msg":"registered"/.exec(node.output)?.[1]
    if (name !== undefined) this.#names.set(node, name)
    return name
  }
}
