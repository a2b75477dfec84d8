// Connects a `PermitState`, which decides the cluster-wide permits (concurrency slots) of limit-conn, to the
// cluster's members and connections. A claim is a request for a permit.
import type { Clock, Timer } from '../../base/clock.ts'
import { isInMesh, type Member } from '../../cluster/membership/member.ts'
import type { Peer } from '../../cluster/transport/transport.ts'
import { type PermitBatch, type PermitMessage, permitsMethod } from './message.ts'
import { PeerOutbox } from './peer-outbox.ts'
import { type ClaimRequest, type PermitEffects, PermitState } from './permit-state.ts'
import { View } from './view.ts'

export interface PermitCluster {
  readonly name: string
  members(): readonly Pick<Member, 'name' | 'status'>[]
  peer(name: string): Pick<Peer, 'call'> | undefined
  watchMembers(onChange: () => void): { end(): void }
  watchPeers(onChange: (name: string) => void): { end(): void }
}

/**
 * After a failed call, each node falls back to its fixed share of the limit. So this is longer than failure
 * detection takes for a node that hangs. Failure detection cannot end the wait for a connection that has gone
 * silent, as long as other members reach the node.
 */
const callLimitMs = 5000
/** A quarter of the time after which nodes count as separated (separation.ts). */
const tickMs = 250

export class ClusterLink {
  readonly #state: PermitState
  readonly #cluster: PermitCluster
  readonly #clock: Clock
  readonly #watches: readonly { end(): void }[]
  /** The entries of these two maps last as long as the connection to their node. */
  readonly #outboxes = new Map<string, PeerOutbox>()
  readonly #lastReceived = new Map<string, number>()
  #lastSent = 0
  #timer: Timer | undefined

  constructor(cluster: PermitCluster, clock: Clock, onDecision: PermitEffects['onDecision']) {
    this.#cluster = cluster
    this.#clock = clock
    this.#state = new PermitState(this.#view(), {
      send: (to, message) => this.#send(to, message),
      onDecision,
    })
    this.#watches = [
      cluster.watchMembers(() => this.#update()),
      cluster.watchPeers((name) => this.#onPeerChanged(name)),
    ]
  }

  claim(id: number, ask: ClaimRequest): void {
    this.#state.claim(id, ask)
    if (this.#state.dependsOnOthers) this.#tickSoon()
  }

  expire(id: number): void {
    this.#state.expire(id)
  }

  release(id: number): void {
    this.#state.release(id)
  }

  receive({ from, number, messages }: PermitBatch): void {
    if (number <= (this.#lastReceived.get(from) ?? 0)) return
    this.#lastReceived.set(from, number)
    for (const message of messages) this.#state.receive(from, message)
    if (this.#state.dependsOnOthers) this.#tickSoon()
  }

  stop(): void {
    for (const watch of this.#watches) watch.end()
    for (const outbox of this.#outboxes.values()) outbox.close()
    this.#timer?.cancel()
  }

  #view(): View {
    const present = this.#cluster.members().filter(({ status }) => status === 'alive' || status === 'leaving')
    const names = present.filter(isInMesh).map(({ name }) => name)
    return new View(this.#cluster.name, names)
  }

  #update(): void {
    this.#state.setView(this.#view())
  }

  #onPeerChanged(name: string): void {
    this.#outboxes.get(name)?.close()
    this.#outboxes.delete(name)
    this.#lastReceived.delete(name)
    this.#state.reset(name)
    // A node that registers again can have a new name and new members, and only its connections show that.
    this.#update()
  }

  /** Without a connection the message is dropped, since the next connection begins new sessions. */
  #send(to: string, message: PermitMessage): void {
    // Each of these messages means that a session has ended, so ticks are needed until there is a new one.
    if (message.kind === 'hello' || message.kind === 'ask' || message.kind === 'differs') this.#tickSoon()
    this.#outboxTo(to)?.send(message)
  }

  #outboxTo(name: string): PeerOutbox | undefined {
    return this.#outboxes.get(name) ?? this.#openOutbox(name)
  }

  #openOutbox(to: string): PeerOutbox | undefined {
    const peer = this.#cluster.peer(to)
    if (!peer) return undefined
    const outbox = new PeerOutbox({
      call: (messages) => {
        const batch: PermitBatch = { from: this.#cluster.name, number: ++this.#lastSent, messages }
        return peer.call(permitsMethod, batch, callLimitMs)
      },
      onFailure: () => this.#state.reset(to),
      clock: this.#clock,
    })
    this.#outboxes.set(to, outbox)
    return outbox
  }

  #tickSoon(): void {
    this.#timer ??= this.#clock.after(tickMs, () => {
      this.#timer = undefined
      this.#update()
      this.#state.tick(this.#clock.monotonic(), (name) => this.#outboxes.get(name)?.isFailing === false)
      if (this.#state.isSettled && !this.#state.dependsOnOthers) return
      for (const name of this.#state.others) this.#outboxTo(name)?.probe()
      this.#tickSoon()
    })
  }
}
