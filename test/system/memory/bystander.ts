// A client of another service, whose small requests must succeed whatever the load.
import { setTimeout } from 'node:timers/promises'
import { Clients, type Protocol } from './clients.ts'
import type { LimitedNode } from './limited-node.ts'
import { orderOf } from './payload.ts'
import { type Outcome, type Transfer, transfer } from './transfer.ts'

export function smallRequest(protocol: Protocol): Transfer {
  return { protocol, path: '/bystander/', order: orderOf({ responseBytes: 100 }) }
}

const intervalMs = 100
/** Load and node share a small machine, so this detects only starvation. */
const patienceMs = 20_000

export class Bystander {
  readonly failures: Outcome[] = []
  readonly #clients: Clients
  #requests = 0
  #slowestMs = 0
  #isStopped = false
  #running: Promise<unknown> = Promise.resolve()

  private constructor(clients: Clients) {
    this.#clients = clients
  }

  static async start(node: LimitedNode, url: string, protocols: readonly Protocol[]): Promise<Bystander> {
    await node.addRoute('bystander', url)
    const bystander = new Bystander(new Clients(node.process))
    await bystander.#ask('keep-alive')
    bystander.#running = Promise.all(protocols.map((protocol) => bystander.#repeat(protocol)))
    return bystander
  }

  get summary(): string {
    return `bystander: ${this.#requests} requests, the slowest in ${Math.round(this.#slowestMs)} ms`
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await this.#running
    this.#clients.closeConnections()
  }

  async #repeat(protocol: Protocol): Promise<void> {
    while (!this.#isStopped) {
      await this.#ask(protocol)
      await setTimeout(intervalMs)
    }
  }

  async #ask(protocol: Protocol): Promise<void> {
    const startMs = performance.now()
    const outcome = await Promise.race([
      transfer(this.#clients, smallRequest(protocol)),
      setTimeout(patienceMs, `no response in ${patienceMs} ms`, { ref: false }),
    ])
    this.#requests++
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - startMs)
    if (outcome !== 'complete') this.failures.push(`${protocol}: ${outcome}`)
  }
}
