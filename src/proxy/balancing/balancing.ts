// The upstreams of a worker, by name. The main thread sends each change (health-monitor.ts), and counts its
// messages in shared memory: a worker reads all of them before it looks up an upstream, so it never misses an
// upstream whose write has already returned.
import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import type { Clock } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { Balancer } from './balancer.ts'
import type { FromWorker, ToWorker, UpstreamState } from './upstream-state.ts'

/** A worker's end of the connection to the main thread. */
export interface BalancingChannel {
  readonly port: MessagePort
  /** Number of messages sent to the worker. */
  readonly sent: SharedArrayBuffer
}

export interface BalancingOptions {
  readonly end: BalancingChannel
  /** The worker's number, starting at 1. */
  readonly worker: number
  readonly random: Random
  readonly clock: Clock
}

export class Balancing {
  readonly #options: BalancingOptions
  readonly #sent: Int32Array
  #received = 0
  readonly #byName = new Map<string, Balancer>()
  readonly #byId = new Map<string, Balancer>()

  constructor(options: BalancingOptions) {
    const { port, sent } = options.end
    this.#options = options
    this.#sent = new Int32Array(sent)
    port.on('message', (message: ToWorker) => this.#receive(message))
    // The thread may end while the port is open.
    port.unref()
  }

  /** Returns undefined for a host that is not the name of an upstream. */
  find(host: string): Balancer | undefined {
    if (Atomics.load(this.#sent, 0) !== this.#received) this.#catchUp()
    return this.#byName.size === 0 ? undefined : this.#byName.get(host)
  }

  #catchUp(): void {
    const { port } = this.#options.end
    for (let next = receiveMessageOnPort(port); next; next = receiveMessageOnPort(port))
      this.#receive(next.message)
  }

  /** One message has all changes of a transaction. */
  #receive({ set, removed }: ToWorker): void {
    this.#received = (this.#received + 1) | 0
    for (const id of removed) {
      this.#byId.get(id)?.markRemoved()
      this.#remove(id)
    }
    for (const upstream of set) this.#set(upstream)
  }

  #set(upstream: UpstreamState): void {
    const balancer = this.#byId.get(upstream.id)
    this.#remove(upstream.id)
    balancer?.update(upstream)
    const next = balancer ?? this.#createBalancer(upstream)
    this.#byId.set(upstream.id, next)
    this.#byName.set(upstream.name, next)
    const { previousName } = upstream
    if (previousName && !this.#byName.has(previousName)) this.#byName.set(previousName, next)
  }

  #remove(id: string): void {
    const balancer = this.#byId.get(id)
    if (!balancer) return
    this.#byId.delete(id)
    balancer.wake()
    // Another upstream may have taken over a name.
    for (const name of [balancer.name, balancer.previousName])
      if (name && this.#byName.get(name) === balancer) this.#byName.delete(name)
  }

  #createBalancer(upstream: UpstreamState): Balancer {
    const { end, worker, random, clock } = this.#options
    return new Balancer(upstream, {
      worker,
      random,
      clock,
      onHealthEvent: ({ id }, event) =>
        end.port.postMessage({ upstream: upstream.id, address: id, ...event } satisfies FromWorker),
    })
  }
}
