// Connects this node to all others, over any authenticated streams. Keeps one connection per pair of nodes.
import type { Duplex } from 'node:stream'
import { type Clock, withTimeout } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { type Address, formatAddress } from '../../base/net/address.ts'
import { HelloRefused, PeerUnreachable, PeerUntrusted, TransportStopped } from '../errors.ts'
import type { Credentials } from '../membership/registry.ts'
import { ConnectedPeer } from './connected-peer.ts'
import { PeerConnection } from './peer-connection.ts'
import { RejectedConnections } from './rejected-connections.ts'
import {
  checkHello,
  type ExpectedPeer,
  encodeHello,
  type HandshakeFailureReason,
  type Hello,
  type HelloRejection,
  type Identity,
  type Peer,
  type PeerEnd,
  type Transport,
  type TransportHandlers,
  type TransportStats,
} from './transport.ts'

/** The rank of a stream's key among the current keys. Dials use the first. */
export type KeyState = 'first' | 'accepted' | 'removed'

/** Streams whose two ends have the cluster's key. */
export interface StreamLayer {
  /**
   * Accepts connections. Each must call `markAuthenticated` in time, or it is closed.
   * @returns the bound address
   */
  listen(handlers: {
    readonly onStream: (stream: Duplex, from: string) => void
    /** The connection had no valid key, or took too long. */
    readonly onRefused: (reason: HandshakeFailureReason, from: string) => void
  }): Promise<Address>
  /** Dials. Calls exactly one of the callbacks, and not before it has returned. */
  connect(
    address: Address,
    outcome: {
      readonly onOpened: (stream: Duplex) => void
      /** @param error  {NothingListens} {PeerUnreachable} {PeerUntrusted} */
      readonly onFailed: (error: Error) => void
    },
  ): { abort(): void }
  /** Records a valid hello. Returns false if the connection was not waiting any more. */
  markAuthenticated(from: string): boolean
  /** Sets the keys, unless keys are configured. */
  rekey(secrets: readonly string[]): void
  keyStateOf(stream: Duplex): KeyState
  /** Connections without a valid hello yet. */
  readonly unauthenticated: number
  /** Stops listening and closes unauthenticated connections. Others stay open. */
  stop(): Promise<void>
}

export interface MeshTransportOptions {
  readonly streams: StreamLayer
  /** Methods whose small messages overtake all others, e.g. probes. */
  readonly urgent: ReadonlySet<string>
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * After a change of keys, this many connections are replaced at once. The number and the timeout equal those
 * of membership dials.
 */
const concurrentRenewalsMax = 8
const renewalTimeoutMs = 3000

export class MeshTransport implements Transport {
  readonly #options: MeshTransportOptions
  readonly #refused: RejectedConnections
  readonly #connections = new Set<PeerConnection>()
  readonly #peers = new Map<string, ConnectedPeer>()
  /** The reject functions of the running dials. */
  readonly #dials = new Set<(error: Error) => void>()
  #dialCount = 0
  /** Renewals of the connections run one after the other. */
  #renewal = Promise.resolve()
  #handlers: TransportHandlers | undefined
  #self: Identity | undefined
  /** Cluster id. */
  #cluster = ''

  constructor(options: MeshTransportOptions) {
    this.#options = options
    this.#refused = new RejectedConnections(options.clock, options.logger)
  }

  start(handlers: TransportHandlers): Promise<Address> {
    this.#handlers = handlers
    return this.#options.streams.listen({
      onStream: (stream, from) => this.#accept(stream, from),
      onRefused: (reason, from) => this.#refused.add(reason, { from }),
    })
  }

  introduce(self: Identity): void {
    const isAnother = this.#self && (this.#self.name !== self.name || this.#self.life !== self.life)
    this.#self = self
    if (isAnother) this.#closeAll('superseded', `the node is now ${self.name} with registration ${self.life}`)
  }

  rekey({ id, secret }: Credentials, previousSecret?: string): void {
    this.#options.streams.rekey(previousSecret === undefined ? [secret] : [secret, previousSecret])
    if (id !== this.#cluster) this.#closeAll('superseded', 'the cluster has a new id')
    this.#cluster = id
    this.#closeRemoved()
  }

  renewConnections(): Promise<void> {
    this.#closeRemoved()
    this.#renewal = this.#renewal.then(() => this.#redialWithFirstKey())
    return this.#renewal
  }

  async dial(address: Address, timeoutMs: number, expected?: ExpectedPeer): Promise<Peer> {
    const handlers = this.#handlers
    if (!this.#self || !handlers) throw new TransportStopped()
    const { clock, streams } = this.#options
    const where = formatAddress(address)
    const dial = ++this.#dialCount
    const { promise, resolve, reject } = Promise.withResolvers<Peer>()
    const onOpened = (stream: Duplex) => {
      // The identity may have changed since the dial began.
      const self = this.#self
      if (!self) return reject(new TransportStopped())
      const connection = this.#openConnection(stream, handlers, {
        expected,
        onAccepted: (hello) => {
          const peer = this.#addConnection(hello, connection, dial, self.name < hello.name)
          resolve(peer)
          return peer
        },
        onRefused: (rejection) => reject(new HelloRefused(where, 'us', rejection)),
        ended: (end) => {
          if (end.by === 'them') reject(new HelloRefused(where, 'them', end))
          else reject(new PeerUnreachable(where, new Error(end.message)))
        },
      })
      connection.hello(encodeHello(self, this.#cluster, dial, handlers.instance?.()))
    }
    const attempt = streams.connect(address, { onOpened, onFailed: reject })
    this.#dials.add(reject)
    const timeout = () => new PeerUnreachable(where, new Error(`no response within ${timeoutMs} ms`))
    try {
      return await withTimeout(clock, timeoutMs, promise, timeout)
    } catch (error) {
      const isRejected = error instanceof HelloRefused
      if (isRejected ? error.reason === 'foreign-datastore' : error instanceof PeerUntrusted)
        handlers.onMismatch?.()
      // A rejected connection is not aborted: it closes by itself once the farewell message has given the
      // reason.
      if (!isRejected) attempt.abort()
      throw error
    } finally {
      this.#dials.delete(reject)
    }
  }

  counts(): TransportStats {
    return {
      peers: this.#peers.size,
      connections: this.#connections.size,
      strangers: this.#options.streams.unauthenticated,
      refused: this.#refused.counts,
    }
  }

  async stop(): Promise<void> {
    const closed = this.#options.streams.stop()
    this.#self = undefined
    this.#handlers = undefined
    for (const reject of this.#dials) reject(new TransportStopped())
    this.#closeAll('stopping', 'the node is stopping')
    await Promise.all([...this.#connections].map((connection) => connection.closed))
    await closed
  }

  #accept(stream: Duplex, from: string): void {
    const handlers = this.#handlers
    const { streams } = this.#options
    if (!handlers) return void stream.destroy()
    const connection = this.#openConnection(stream, handlers, {
      onAccepted: (hello) => {
        streams.markAuthenticated(from)
        const self = this.#self as Identity
        connection.hello(encodeHello(self, this.#cluster, hello.dial, handlers.instance?.()))
        return this.#addConnection(hello, connection, hello.dial, hello.name < self.name)
      },
      onRefused: ({ reason, message }, hello) => {
        streams.markAuthenticated(from)
        this.#refused.add(reason, { from, name: hello.name, why: message })
        if (reason === 'foreign-datastore') handlers.onMismatch?.()
      },
      ended: ({ message }) => {
        if (streams.markAuthenticated(from)) this.#refused.add('no-handshake', { from, why: message })
      },
    })
  }

  /** Starts the protocol on a stream. The other side's hello is then accepted or rejected. */
  #openConnection(
    stream: Duplex,
    handlers: TransportHandlers,
    side: {
      readonly expected?: ExpectedPeer | undefined
      readonly onAccepted: (hello: Hello) => ConnectedPeer
      readonly onRefused: (rejection: HelloRejection, hello: Hello) => void
      /** Called if the stream ends before a hello was accepted or rejected. */
      readonly ended: (end: PeerEnd) => void
    },
  ): PeerConnection {
    let peer: ConnectedPeer | undefined
    let isRejected = false
    const connection = new PeerConnection(stream, {
      clock: this.#options.clock,
      urgent: this.#options.urgent,
      handlers,
      onHello: (hello) => {
        const rejection = checkHello(hello, {
          self: this.#self,
          cluster: this.#cluster,
          instance: handlers.instance?.(),
          expected: side.expected,
          connectedGeneration: this.#peers.get(hello.name)?.life,
        })
        if (!rejection) {
          peer = side.onAccepted(hello)
          return peer
        }
        isRejected = true
        side.onRefused(rejection, hello)
        connection.close(rejection.reason, rejection.message)
        return undefined
      },
      onEnded: (end) => {
        if (peer) peer.remove(connection, end)
        else if (!isRejected) side.ended(end)
      },
    })
    this.#connections.add(connection)
    void connection.closed.then(() => this.#connections.delete(connection))
    return connection
  }

  /** Returns the peer that sent the hello, with the new connection added. */
  #addConnection(
    hello: Hello,
    connection: PeerConnection,
    dial: number,
    isDialledBySmallerName: boolean,
  ): ConnectedPeer {
    const known = this.#peers.get(hello.name)
    const ranked = { connection, dial, isDialledBySmallerName }
    if (known?.life === hello.life) {
      known.add(ranked)
      return known
    }
    known?.close('superseded', `${hello.name} now has registration ${hello.life}`)
    const peer: ConnectedPeer = new ConnectedPeer(hello, () => {
      if (this.#peers.get(hello.name) === peer) this.#peers.delete(hello.name)
    })
    this.#peers.set(hello.name, peer)
    peer.add(ranked)
    this.#handlers?.onConnected(peer)
    return peer
  }

  /**
   * Replaces the connections that use any key but the first. Of two nodes, the one with the smaller name
   * dials, since both prefer its latest connection.
   */
  async #redialWithFirstKey(): Promise<void> {
    const { streams, logger } = this.#options
    const due = [...this.#peers.values()].filter(
      ({ name, connection }) =>
        (this.#self?.name ?? name) < name &&
        connection &&
        streams.keyStateOf(connection.stream) === 'accepted',
    )
    const redial = (peer: Peer) =>
      this.dial(peer.address, renewalTimeoutMs, peer).catch((error) =>
        logger.warn('member not connected with the new cluster key', { member: peer.name, error }),
      )
    while (due.length > 0) await Promise.all(due.splice(0, concurrentRenewalsMax).map(redial))
  }

  #closeRemoved(): void {
    for (const connection of this.#connections) {
      if (this.#options.streams.keyStateOf(connection.stream) !== 'removed') continue
      // After any other reason, the other node would also close a connection that has the new key.
      connection.close('duplicate', 'the key of this connection was removed')
    }
  }

  #closeAll(reason: 'superseded' | 'stopping', message: string): void {
    for (const peer of this.#peers.values()) peer.close(reason, message)
    for (const connection of this.#connections) connection.close(reason, message)
  }
}
