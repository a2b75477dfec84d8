// Represents a connected node. If both nodes dial at once, there are two connections for a moment; callers
// see one peer.
import type { Address } from '../../base/net/address.ts'
import { RpcClosed } from '../../base/rpc/errors.ts'
import type { Position } from '../../base/stamp.ts'
import type { PeerConnection } from './peer-connection.ts'
import type { EndReason, Identity, Peer, PeerEnd } from './transport.ts'

export interface RankedConnection {
  readonly connection: PeerConnection
  /** The node with the smaller name has dialled. */
  readonly isSmallersDial: boolean
  /** Dial counter of the dialling node. */
  readonly dial: number
}

/**
 * Only the other side may know that the preferred connection is dead. So it must answer a ping before the
 * others are closed. One second allows for a slow link with a full queue.
 */
const proofMs = 1000

export class ConnectedPeer implements Peer {
  readonly name: string
  readonly life: Position
  readonly address: Address
  readonly #closed = Promise.withResolvers<PeerEnd>()
  readonly #onClosed: () => void
  /** In order of preference. */
  #connections: RankedConnection[] = []
  #isSettling = false

  /** @param ended  called synchronously, before `closed` resolves */
  constructor({ name, life, address }: Identity, ended: () => void) {
    this.name = name
    this.life = life
    this.address = address
    this.#onClosed = ended
  }

  get closed(): Promise<PeerEnd> {
    return this.#closed.promise
  }

  /** The connection that carries the messages; undefined once the peer is closed. */
  get connection(): PeerConnection | undefined {
    return this.#connections[0]?.connection
  }

  async call(method: string, params: unknown, timeoutMs: number): Promise<unknown> {
    const [route] = this.#connections
    if (!route) throw new RpcClosed()
    return route.connection.call(method, params, timeoutMs)
  }

  notify(method: string, params: unknown): boolean {
    return this.#connections[0]?.connection.notify(method, params) ?? false
  }

  close(reason: EndReason, message: string = reason): void {
    const routes = this.#connections
    this.#finish({ by: 'us', reason, message })
    for (const { connection } of routes) connection.close(reason, message)
  }

  add(route: RankedConnection): void {
    this.#connections = [...this.#connections, route].sort(byRank)
    if (this.#connections.length > 1) void this.#settle()
  }

  remove(ended: PeerConnection, end: PeerEnd): void {
    const left = this.#connections.filter(({ connection }) => connection !== ended)
    if (left.length === this.#connections.length) return
    // Any other reason concerns the node, not one of its connections.
    const isAboutNode = end.by === 'them' && end.reason !== 'duplicate'
    if (left.length > 0 && !isAboutNode) {
      this.#connections = left
      return
    }
    this.#finish(end)
    for (const { connection } of left) connection.close('duplicate', 'the other connection was closed')
  }

  /** Closes all connections except the preferred one that answers. Both sides choose the same. */
  async #settle(): Promise<void> {
    if (this.#isSettling) return
    this.#isSettling = true
    while (this.#connections.length > 1) {
      const [best] = this.#connections as [RankedConnection]
      const isAlive = await best.connection.respondsWithin(proofMs)
      const at = this.#connections.indexOf(best)
      // It was closed, or all others were, during the ping.
      if (at < 0 || this.#connections.length < 2) continue
      const [stay, go] = isAlive
        ? [this.#connections.slice(0, at + 1), this.#connections.slice(at + 1)]
        : [this.#connections.toSpliced(at, 1), [best]]
      this.#connections = stay
      for (const { connection } of go)
        connection.close('duplicate', 'another connection of the two nodes stays')
    }
    this.#isSettling = false
  }

  #finish(end: PeerEnd): void {
    this.#connections = []
    this.#onClosed()
    this.#closed.resolve(end)
  }
}

/** Prefers the connection dialled by the smaller name, then the later dial. */
function byRank(a: RankedConnection, b: RankedConnection): number {
  return Number(b.isSmallersDial) - Number(a.isSmallersDial) || b.dial - a.dial
}
