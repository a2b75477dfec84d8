// The registry of nodes (the table `nodes`). It determines which nodes to connect to, which nodes must
// acknowledge a write, and which process owns a node name.
//
// `life` is the generation of a registration: the log position of its registration event.
import type { Position, Stamp } from '../../base/stamp.ts'

export interface NodeIdentity {
  readonly name: string
  /** `ip:port` for other nodes. */
  readonly address: string
  /** Troop's version. */
  readonly version: string
  /** Time that the row outlives its last heartbeat; at least 60. */
  readonly ttlSeconds: number
  /** Time that the node serves without proof of freshness; null if unlimited. */
  readonly refusesAfterMs: number | null
}

export interface ActiveRegistration {
  readonly identity: NodeIdentity
  readonly life: Position
}

/**
 * The generation of a data plane that has started from the local copy of its sponsor (a control plane that
 * vouches for it during an outage). No row has it.
 */
export const sponsoredGeneration: Position = 0

export interface RegisteredNode extends NodeIdentity {
  readonly status: 'alive' | 'leaving' | 'left'
  /** The node was removed by force and may still run. */
  readonly forced: boolean
  readonly life: Position
  /** Applied position at the last heartbeat; null before the first. */
  readonly applied: Position | null
  /** Time of the last heartbeat by the database's clock, in ms since 1970. */
  readonly lastSeenAt: number
  /** Time since the last heartbeat, by the database's clock. */
  readonly silentMs: number
  /** `silentMs` exceeds the row's time to live. */
  readonly expired: boolean
}

/** The row of another node, as this node last saw it. */
export interface SeenRegistration {
  readonly node: RegisteredNode
  /** The id of the cluster that had the row. */
  readonly cluster: string
  /** A head of the history that had the row. */
  readonly stamp: Stamp
  /** Time since the row was seen. */
  readonly ageMs: number
}

/**
 * A node's capabilities, from which writers determine which rows it can run. This format is stored and sent,
 * so fields may only be added.
 */
export interface Announcement {
  readonly proxies: boolean
  /** The names of its custom plugins. */
  readonly plugins: string[]
}

export interface ProxyingNode {
  readonly name: string
  /** Null if the node has announced nothing. It then counts as able to run every plugin. */
  readonly plugins: readonly string[] | null
}

/** Authenticates nodes of one datastore to each other. */
export interface Credentials {
  readonly id: string
  readonly secret: string
}

export type RegistrationState =
  | 'held'
  /** The row expired or was deleted. */
  | 'gone'
  /**
   * The row has another generation: that of another process or, after a restore, an earlier one of this node.
   */
  | 'taken'
  /** The node was removed by force. */
  | 'forced-out'

/**
 * Reasons for a new registration of a running node. `other-history`: the log has lost the last one, or may
 * have. `resumed`: the node had started without the datastore.
 */
export const renewalReasons = ['taken', 'forced-out', 'other-history', 'resumed'] as const
export type RenewalReason = (typeof renewalReasons)[number]

export interface HeartbeatResult {
  readonly head: Stamp
  readonly state: RegistrationState
  /** Database time in ms since 1970. */
  readonly now: number
  /** Null if they were deleted or damaged, and no node has started since. */
  readonly credentials: Credentials | null
  /** See `Registry.instance`. */
  readonly instance: string
}

/**
 * All methods throw {DatastoreAway} or {DatastoreError}; those that append events may throw {OutcomeUnknown}.
 */
export interface Registry {
  /**
   * Checks whether a registration would succeed, and changes nothing.
   * @throws the error with which it would fail
   */
  requireWritable(): Promise<void>
  /**
   * Starts a new generation under the name. The event counts as a join.
   * @param replaced  generation that may be replaced; undefined if no row is expected
   * @returns the new generation, or undefined if another one owns the name; then nothing changed
   */
  register(node: NodeIdentity, replaced: Position | undefined): Promise<Position | undefined>
  /**
   * Makes all nodes revalidate their caches after this one was unreachable. Does nothing if the generation
   * has ended, or if any node has recorded the same within `intervalMs`.
   */
  rejoin(name: string, life: Position, intervalMs: number): Promise<void>
  /**
   * Inserts a deleted row again, in its old generation and without a join. Returns false if the name was
   * taken.
   */
  restore(node: NodeIdentity, life: Position): Promise<boolean>
  /**
   * Writes the row of another node again, in its old generation and without a join. Returns false and changes
   * nothing if the datastore is another cluster's, if its log still has the stamp, or if the name has a row
   * of the same generation or one that was written later.
   */
  writeBack(seen: SeenRegistration): Promise<boolean>
  /** Updates the row, and reads the head of the log in the same statement. */
  heartbeat(name: string, life: Position, applied: Position): Promise<HeartbeatResult>
  /** Appends no event. Does nothing if the generation has ended. */
  announce(name: string, life: Position, announcement: Announcement): Promise<void>
  /** Records a voluntary leave. Does nothing if the generation has ended. */
  leave(name: string, life: Position, status: 'leaving' | 'left'): Promise<void>
  /**
   * Returns the cluster id, from the log's genesis event, and the secret, which is set to `offered` if it is
   * missing or damaged. Any node that can read the datastore may join.
   */
  credentials(offered: string): Promise<Credentials>
  /** Stores `secret` if the stored one is still `previous`. Returns the credentials afterwards. */
  replaceSecret(previous: string, secret: string): Promise<Credentials>
  /**
   * Identifies the running database server and its database. Differs between a server and a copy of its
   * files, and changes when the server restarts.
   */
  instance(): Promise<string>
  /** Returns false if the node does not exist. */
  forceLeave(name: string): Promise<boolean>
  /** Newest registration first. */
  rows(): Promise<readonly RegisteredNode[]>
  /** Deletes the named rows that are still expired. */
  removeExpired(names: readonly string[]): Promise<void>
}

/**
 * The part of the registry that a node needs for its own row. A data plane has access to nothing else, and
 * `rows` returns only its own row.
 */
export type OwnRegistry = Pick<
  Registry,
  'requireWritable' | 'register' | 'restore' | 'heartbeat' | 'announce' | 'leave' | 'forceLeave' | 'rows'
>
