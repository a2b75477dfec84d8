// Sends all kinds of everyday traffic at the same time, on persistent connections and on new ones.
import type { NodeProcess } from '../../support/node/node-process.ts'
import { Client } from '../everyday/client.ts'
import { type Traffic, traffics } from '../everyday/traffic.ts'
import { portOf } from '../everyday/troop.ts'
import type { Tally } from './tally.ts'

/** The handshakes of more new connections would take most of the CPU time. */
const newAtOnce = 2
const newShare = 1 / 5

export class MixedLoad {
  readonly #node: NodeProcess
  readonly #tally: Tally
  readonly #lasting = new Map<Traffic, Client>()
  /** In the current round. */
  #responses = 0

  constructor(node: NodeProcess, tally: Tally) {
    this.#node = node
    this.#tally = tally
  }

  /**
   * Resolves with the number of responses.
   * @param requests  of each kind on the persistent connections; fewer of the heavy kinds
   */
  async sendRound(requests: number): Promise<number> {
    this.#responses = 0
    const visits = traffics.map((traffic) =>
      this.#visit(traffic, requests / (traffic.weight ?? 1)).catch((error) => {
        this.#tally.fail('load', traffic.name, error)
        this.#lasting.get(traffic)?.close()
        this.#lasting.delete(traffic)
      }),
    )
    await Promise.all(visits)
    this.#tally.requests += this.#responses
    return this.#responses
  }

  close(): void {
    for (const client of this.#lasting.values()) client.close()
  }

  async #visit(traffic: Traffic, requests: number): Promise<void> {
    const port = portOf(this.#node, traffic)
    const lasting = this.#lasting.get(traffic) ?? (await Client.connect(port, traffic))
    this.#lasting.set(traffic, lasting)
    // Each connection gets a request, since the node closes one that stays idle.
    await this.#send(lasting, Math.max(requests, lasting.atOnce))
    const passing = await Client.connect(port, traffic, Math.min(newAtOnce, Math.ceil(requests * newShare)))
    await this.#send(passing, requests * newShare).finally(() => passing.close())
  }

  async #send(client: Client, requests: number): Promise<void> {
    await client.repeat(Math.ceil(requests))
    this.#responses += Math.ceil(requests)
  }
}
