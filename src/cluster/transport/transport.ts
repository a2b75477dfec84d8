// The interface of a transport between nodes, its messages, and the rules for accepting a node.
import { z } from 'zod'
import { type Address, formatAddress, parseAddress } from '../../base/net/address.ts'
import type { Position } from '../../base/stamp.ts'
import type { Credentials } from '../membership/registry.ts'

export interface Identity {
  readonly name: string
  /**
   * The node's generation: the log position of its registration event. A node that registers again gets a
   * higher one.
   */
  readonly life: Position
  readonly address: Address
}

/** A connected node in one generation, independent of which side dialled. */
export interface Peer extends Identity {
  /**
   * Sends a request. Messages arrive in order, except that urgent methods overtake all others.
   * @param params  a JSON value of at most `frameBytesMax` bytes
   * @returns the result, which the caller must validate
   * @throws {RemoteError} with the code of the other side
   * @throws {RpcTimeout} {RpcBusy}
   * @throws {RpcClosed} if the connection closed; the request may have been carried out
   */
  call(method: string, params: unknown, timeoutMs: number): Promise<unknown>
  /**
   * Sends a notice, without confirmation. Returns false if the queue is full or the connection is closed.
   * Slow peers miss notices, but do not delay others.
   */
  notify(method: string, params: unknown): boolean
  /** Resolves with the reason when nothing can be sent any more. */
  readonly closed: Promise<PeerEnd>
  /** Closes the connection, and sends the reason. */
  close(reason: EndReason, message?: string): void
}

export interface Transport {
  /**
   * Listens. All nodes are rejected until `introduce` was called.
   * @returns the bound address
   * @throws system errors, e.g. code `EADDRINUSE`
   */
  start(handlers: TransportHandlers): Promise<Address>
  /** Sets this node's identity. Closes the connections of another name or generation. */
  introduce(self: Identity): void
  /**
   * Connects to a node, or returns the existing connection.
   * @param expected  rejects other names and older generations
   * @throws {NothingListens} {PeerUnreachable} {PeerUntrusted} {HelloRefused} {TransportStopped}
   */
  dial(address: Address, timeoutMs: number, expected?: ExpectedPeer): Promise<Peer>
  /**
   * Sets the cluster id and secret. Must first be called before `start`. Closes the connections with another
   * id or a removed key.
   * @param previousSecret  is still accepted
   */
  rekey(credentials: Credentials, previousSecret?: string): void
  /**
   * Closes the connections whose key was removed, at once. Then replaces those of any key but the first, so
   * that its later removal interrupts nothing. Never throws.
   */
  renewConnections(): Promise<void>
  counts(): TransportStats
  /** Closes all connections with a reason, and stops listening. */
  stop(): Promise<void>
}

export interface ExpectedPeer {
  readonly name: string
  readonly life?: Position
}

export interface TransportHandlers {
  /**
   * Identifies the database server, see `Registry.instance`. Nodes of different servers reject each other.
   * Undefined if unknown.
   */
  instance?(): string | undefined
  /** A connection was rejected because of its datastore or key, so this node's credentials may be stale. */
  onMismatch?(): void
  /** Called for each new peer, before its first message. */
  onConnected(peer: Peer): void
  /** Handles a request and returns the result. `params` are not validated yet. */
  handle(peer: Peer, method: string, params: unknown): unknown
  /** Handles a notice. `params` are not validated yet. An error closes the connection. */
  receive(peer: Peer, method: string, params: unknown): void
}

export interface TransportStats {
  readonly peers: number
  /** Authenticated connections. A peer can have two for a moment, if both sides dial. */
  readonly connections: number
  /** Connections without a valid hello yet. */
  readonly strangers: number
  /** By reason. */
  readonly refused: Readonly<Record<HandshakeFailureReason | RejectionReason, number>>
}

/** Reasons to close an unauthenticated connection. They are not sent to the client. */
export const handshakeFailureReasons = ['wrong-key', 'no-handshake', 'too-slow', 'too-many'] as const
export type HandshakeFailureReason = (typeof handshakeFailureReasons)[number]

/**
 * Reasons to reject an authenticated node. They are sent to the other side. Wire format: entries may only be
 * added.
 */
export const rejectionReasons = [
  'foreign-datastore',
  'no-common-protocol',
  'self',
  'name-conflict',
  'unexpected-node',
  'fenced-life',
  'not-ready',
] as const
export type RejectionReason = (typeof rejectionReasons)[number]

/** Newer nodes may send other reasons, so `PeerEnd.reason` is any string. */
export type EndReason =
  | RejectionReason
  /** Closes only this connection: the two nodes had two, or its key was removed. */
  | 'duplicate'
  /** The node has registered again, or the cluster has a new id. */
  | 'superseded'
  | 'stopping'
  /** The connection broke, or the node does not respond. */
  | 'lost'
  /** The node sent an invalid message. */
  | 'protocol'

export interface PeerEnd {
  /** `wire` if the connection broke without a farewell. */
  readonly by: 'us' | 'them' | 'wire'
  /** An `EndReason`, or one that only newer versions use. */
  readonly reason: string
  readonly message: string
}

/**
 * Bounds the size of a message, and so the time that a probe waits behind one: 8 ms at 1 Gbit/s, 80 ms at 100
 * Mbit/s. Higher allows larger transactions to be pushed.
 */
export const frameBytesMax = 1 << 20

/** Must be raised if a message changes its meaning. Additions need no new version. */
export const protocolVersions = { min: 1, max: 1 }

/** First message of both sides. Wire format: fields may only be added. */
export const hello = z.object({
  protocol: z.object({ min: z.int().positive(), max: z.int().positive() }),
  /** Cluster id. */
  cluster: z.string().min(1).max(128),
  name: z.string().min(1).max(255),
  life: z.int().nonnegative(),
  address: z.string().max(64).transform(transformAddress),
  /** Dial counter of the dialling node. Of two connections dialled by the same node, the later one stays. */
  dial: z.int().nonnegative(),
  /** See `Registry.instance`. Omitted while the datastore is unreachable. */
  instance: z.string().max(128).exactOptional(),
})
export type Hello = z.output<typeof hello>

export const farewellTextMax = 1000

/** Last message before a connection is closed on purpose. */
export const farewell = z.object({ reason: z.string().max(64), message: z.string().max(farewellTextMax) })

export function encodeHello(
  { name, life, address }: Identity,
  cluster: string,
  dial: number,
  instance?: string,
): z.input<typeof hello> {
  const fields = { protocol: protocolVersions, cluster, name, life, address: formatAddress(address), dial }
  return instance === undefined ? fields : { ...fields, instance }
}

export interface HelloRejection {
  readonly reason: RejectionReason
  readonly message: string
}

export interface HelloPolicy {
  /** Undefined before `introduce`. */
  readonly self: Identity | undefined
  readonly cluster: string
  readonly instance?: string | undefined
  readonly expected?: ExpectedPeer | undefined
  /** Generation of an existing connection to the same name. */
  readonly connectedGeneration?: Position | undefined
}

/** Returns the reason to reject a node, the most specific one first. */
export function checkHello(received: Hello, policy: HelloPolicy): HelloRejection | undefined {
  const { self, cluster, instance, expected, connectedGeneration } = policy
  const rejection = (reason: RejectionReason, message: string): HelloRejection => ({ reason, message })

  if (received.protocol.min > protocolVersions.max || received.protocol.max < protocolVersions.min) {
    return rejection(
      'no-common-protocol',
      `expected protocol version ${formatRange(protocolVersions)}, got ${formatRange(received.protocol)}`,
    )
  }
  if (received.cluster !== cluster) {
    return rejection(
      'foreign-datastore',
      `expected a node of database ${cluster}, got one of ${received.cluster}`,
    )
  }
  if (received.instance !== undefined && instance !== undefined && received.instance !== instance) {
    return rejection('foreign-datastore', 'the two nodes use different database servers')
  }
  if (!self) return rejection('not-ready', 'this node is not registered yet')
  if (received.name === self.name) {
    return received.life === self.life
      ? rejection('self', 'this is the node itself')
      : rejection('name-conflict', `another node is running under the name ${self.name}`)
  }
  if (expected && expected.name !== received.name) {
    return rejection('unexpected-node', `expected node ${expected.name}, got ${received.name}`)
  }
  const generationMin = Math.max(expected?.life ?? 0, connectedGeneration ?? 0)
  if (received.life < generationMin) {
    return rejection('fenced-life', `registration ${received.life} of ${received.name} has ended`)
  }
  return undefined
}

function formatRange({ min, max }: { min: number; max: number }): string {
  return min === max ? String(min) : `${min} to ${max}`
}

function transformAddress(text: string, context: z.RefinementCtx): Address {
  const address = parseAddress(text)
  if (address) return address
  context.addIssue({ code: 'custom', message: `expected host:port, got "${text}"` })
  return z.NEVER
}
