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
  readonly isDialledBySmallerName: boolean
  /** Dial counter of the dialling node. */
  readonly dial: number
}

/**
 * The preferred connection may be dead without this side having noticed. So it must respond to a ping before
 * the other connections are closed. One second allows for a slow link with a full queue.
 */
const pingTimeoutMs = 1000

export class ConnectedPeer implements Peer {
  readonly name: string
  readonly life: Position
  readonly address: Address
  readonly #closed = Promise.withResolvers<PeerEnd>()
  readonly #onClosed: () => void
  /** In order of preference. */
  #connections: RankedConnection[] = []
  #isClosingDuplicates = false

  /** @param onClosed  called synchronously, before `closed` resolves */
  constructor({ name, life, address }: Identity, onClosed: () => void) {
    this.name = name
    this.life = life
    this.address = address
    this.#onClosed = onClosed
  }

  get closed(): Promise<PeerEnd> {
    return this.#closed.promise
  }

  /** The connection that carries the messages; undefined once the peer is closed. */
  get connection(): PeerConnection | undefined {
    return this.#connections[0]?.connection
  }

  async call(method: string, params: unknown, timeoutMs: number): Promise<unknown> {
    const [ranked] = this.#connections
    if (!ranked) throw new RpcClosed()
    return ranked.connection.call(method, params, timeoutMs)
  }

  notify(method: string, params: unknown): boolean {
    return this.#connections[0]?.connection.notify(method, params) ?? false
  }

  close(reason: EndReason, message: string = reason): void {
    const connections = this.#connections
    this.#finish({ by: 'us', reason, message })
    for (const { connection } of connections) connection.close(reason, message)
  }

  add(ranked: RankedConnection): void {
    this.#connections = [...this.#connections, ranked].sort(byRank)
    if (this.#connections.length > 1) void this.#closeDuplicates()
  }

  remove(onClosed: PeerConnection, end: PeerEnd): void {
    const left = this.#connections.filter(({ connection }) => connection !== onClosed)
    if (left.length === this.#connections.length) return
    // If the other node gives any reason but `duplicate`, it closes all its connections to this node.
    const isAboutNode = end.by === 'them' && end.reason !== 'duplicate'
    if (left.length > 0 && !isAboutNode) {
      this.#connections = left
      return
    }
    this.#finish(end)
    for (const { connection } of left) connection.close('duplicate', 'the other connection was closed')
  }

  /** Closes all connections except the preferred one that responds. Both sides choose the same. */
  async #closeDuplicates(): Promise<void> {
    if (this.#isClosingDuplicates) return
    this.#isClosingDuplicates = true
    while (this.#connections.length > 1) {
      const [best] = this.#connections as [RankedConnection]
      const isAlive = await best.connection.respondsWithin(pingTimeoutMs)
      const at = this.#connections.indexOf(best)
      // During the ping, this connection or all the others were closed.
      if (at < 0 || this.#connections.length < 2) continue
      const [kept, surplus] = isAlive
        ? [this.#connections.slice(0, at + 1), this.#connections.slice(at + 1)]
        : [this.#connections.toSpliced(at, 1), [best]]
      this.#connections = kept
      for (const { connection } of surplus)
        connection.close('duplicate', 'another connection between the two nodes is kept instead')
    }
    this.#isClosingDuplicates = false
  }

  #finish(end: PeerEnd): void {
    this.#connections = []
    this.#onClosed()
    this.#closed.resolve(end)
  }
}

/** Prefers the connection dialled by the smaller name, then the later dial. */
function byRank(a: RankedConnection, b: RankedConnection): number {
  return Number(b.isDialledBySmallerName) - Number(a.isDialledBySmallerName) || b.dial - a.dial
}
