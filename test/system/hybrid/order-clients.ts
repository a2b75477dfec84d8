// Clients that write through one node, and at once read through the others, with slow fills in flight.
import type { NodeProcess } from '../../support/node/node-process.ts'
import { type OrderService, read, write } from './caching-cluster.ts'

const clients = 8

export class OrderClients {
  readonly counts = { reads: 0, hits: 0 }
  /** For each read that was older than the client's write, the time at which that write had ended. */
  readonly staleAtMs: number[] = []
  readonly writes: { readonly fromMs: number; readonly untilMs: number }[] = []
  readonly #service: OrderService
  readonly #nodes: readonly NodeProcess[]

  constructor(service: OrderService, nodes: readonly NodeProcess[]) {
    this.#service = service
    this.#nodes = nodes
  }

  /** Rejects if a request fails. */
  async runWhile(goesOn: () => boolean): Promise<void> {
    const run = async (client: number) => {
      for (let round = client; goesOn(); round++) await this.#runRound(`/orders/${client}`, round)
    }
    await Promise.all(Array.from({ length: clients }, (_, client) => run(client)))
  }

  async #runRound(path: string, round: number): Promise<void> {
    const writer = this.#nodes[round % this.#nodes.length] as NodeProcess
    const others = this.#nodes.filter((node) => node !== writer)
    const filler = others[round % others.length] as NodeProcess
    // The first write empties the filler's cache, so that its read reaches the service.
    await this.#write(writer, path)
    const held = this.#service.holdFill(path)
    const filled = read(filler, path, { headers: { 'x-slow': '1' } })
    const finishFill = await Promise.race([held, filled.then(() => undefined)])
    await Promise.all(others.map((node) => node !== filler && read(node, path)))
    const written = await this.#write(writer, path)
    const writtenAtMs = performance.now()
    finishFill?.()
    const readTwice = async (node: NodeProcess) => {
      if (node === filler) await filled
      for (const { version, isHit } of [await read(node, path), await read(node, path)]) {
        this.counts.reads++
        this.counts.hits += Number(isHit)
        if (version < written) this.staleAtMs.push(writtenAtMs)
      }
    }
    await Promise.all(others.map(readTwice))
  }

  async #write(node: NodeProcess, path: string): Promise<number> {
    const fromMs = performance.now()
    const version = await write(node, path)
    this.writes.push({ fromMs, untilMs: performance.now() })
    return version
  }
}
