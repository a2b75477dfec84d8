// Distinguishes a copied datastore from a moved one, such as after a Postgres upgrade. A copy contains the
// cluster id, secret and node addresses of the original, and its nodes must not join the original's cluster.
// After a move, however, nodes must stay in their cluster, and writes must keep counting them.
//
// A datastore on another server counts as moved if it matches the cluster marker in a node's working
// directory, or if nodes write heartbeats into it. Otherwise it counts as a copy, and drops all
// registrations. A node with a matching marker that starts later restores them. A datastore is settled once
// its current server has been recorded as the cluster's own.
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Random } from '../../base/random.ts'
import { generateKey } from '../transport/keys.ts'
import type { HeartbeatResult, RegisteredNode, Registry } from './registry.ts'

/** Records that this machine has run the node in the cluster, with the datastore at its present address. */
export interface ClusterMarker {
  readonly cluster: string
  readonly node: string
}

/** Keeps the cluster marker in the working directory. */
export interface ClusterMarkerStorage {
  read(): Promise<ClusterMarker | undefined>
  write(cluster: string): Promise<void>
}

/** Binds a cluster to a server and a database. All methods throw as those of `Registry` do. */
export interface DatastoreIdentity {
  /** Returns true if `settle` or `separate` last recorded this server and database. */
  isSettled(): Promise<boolean>
  /** Returns true if the datastore has the marker's cluster id, and a row of its node in any status. */
  confirms(marker: ClusterMarker): Promise<boolean>
  /** Records this server and database as the cluster's own. */
  settle(): Promise<void>
  /**
   * Starts a cluster with a new id, the given secret and no nodes, unless another node has just done so.
   * @returns true if it replaced another cluster
   */
  separate(secret: string): Promise<boolean>
  /**
   * Undoes the removal of nodes by `separate`, if the datastore would have confirmed the marker before it.
   * Skips those that had left, have expired, or have a row again.
   * @returns the names of the restored nodes
   */
  readmit(marker: ClusterMarker): Promise<readonly string[]>
}

export interface CopyDetectorDeps {
  readonly identity: DatastoreIdentity
  readonly markers: ClusterMarkerStorage
  readonly registry: Pick<Registry, 'rows'>
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** Heartbeats are written every 10 s. The remaining 5 s allow for a busy machine. */
const watchMs = 15_000
const pollIntervalMs = 500

export class CopyDetector {
  readonly #deps: CopyDetectorDeps
  /** The instance and the cluster id that were last checked. */
  #checked: string | undefined
  #isChecking = false

  constructor(deps: CopyDetectorDeps) {
    this.#deps = deps
  }

  /**
   * Gives a copied datastore its own cluster id and secret. Must run before id, secret or addresses are used.
   */
  async separateCopy(): Promise<void> {
    const { identity, registry, random, logger } = this.#deps
    if (await this.#settleByMarker()) return
    const running = (await registry.rows()).filter(mayRun)
    if (await this.#seesHeartbeat(running)) return identity.settle()
    const isReplaced = await identity.separate(generateKey(random))
    if (!isReplaced) return
    const dropped = running.map(({ name }) => name)
    // Expected for a database stored by 0.1.0, which recorded no server. Then no nodes are dropped.
    const level = dropped.length > 0 ? 'warn' : 'info'
    logger[level]('datastore may be a copy: it now has a cluster id and a secret of its own', { dropped })
  }

  /**
   * Writes the cluster id of a settled datastore into this node's cluster marker.
   * @param instance  see `Registry.instance`
   */
  async adopt(cluster: string, instance: string): Promise<void> {
    const { markers, logger } = this.#deps
    const marker = await markers.read()
    if (marker && marker.cluster !== cluster) await this.#readmit(marker)
    await markers.write(cluster).catch((error) => {
      logger.warn('cluster id not stored in the working directory', { error })
    })
    this.#checked = `${cluster} ${instance}`
  }

  /**
   * Lets a running node settle a moved datastore, so that later nodes need no cluster marker of their own.
   */
  onHeartbeat({ credentials, instance }: Pick<HeartbeatResult, 'credentials' | 'instance'>): void {
    if (!credentials || this.#isChecking || this.#checked === `${credentials.id} ${instance}`) return
    this.#isChecking = true
    void this.#check(credentials.id, instance)
      .catch((error) => this.#deps.logger.debug('datastore not checked for a move', { error }))
      .finally(() => {
        this.#isChecking = false
      })
  }

  /**
   * A copy that was restored under running nodes must not be written into their markers, or no later start
   * would separate it.
   */
  async #check(cluster: string, instance: string): Promise<void> {
    if (await this.#settleByMarker()) await this.adopt(cluster, instance)
  }

  /** Returns true if the datastore is settled afterwards. */
  async #settleByMarker(): Promise<boolean> {
    const { identity, markers, logger } = this.#deps
    if (await identity.isSettled()) return true
    const marker = await markers.read()
    if (!marker || !(await identity.confirms(marker))) return false
    await identity.settle()
    logger.info('datastore has moved to another server: it keeps its cluster id and its nodes')
    return true
  }

  async #seesHeartbeat(first: readonly RegisteredNode[]): Promise<boolean> {
    const { registry, clock, logger } = this.#deps
    if (first.length > 0)
      logger.info('datastore may be a copy: waiting for heartbeats of its nodes', { watchMs })
    const endMs = clock.monotonic() + watchMs
    for (let rows = first; rows.length > 0 && clock.monotonic() < endMs; ) {
      await clock.sleep(pollIntervalMs)
      const next = (await registry.rows()).filter(mayRun)
      if (next.some((row) => hasHeartbeat(row, rows))) return true
      rows = next
    }
    return false
  }

  /** The datastore rejects the row of a node that has become too old for it, which must not fail startup. */
  async #readmit(marker: ClusterMarker): Promise<void> {
    const { identity, logger } = this.#deps
    try {
      const nodes = await identity.readmit(marker)
      if (nodes.length > 0) logger.warn('datastore was no copy: dropped registrations restored', { nodes })
    } catch (error) {
      if (codeOf(error) !== 'datastore-error') throw error
      logger.warn('dropped registrations not restored', { error })
    }
  }
}

function mayRun({ status, expired }: RegisteredNode): boolean {
  return status !== 'left' && !expired
}

/**
 * Returns true if the node is new or has written a heartbeat since `before`. Otherwise `silentMs` only grows.
 */
function hasHeartbeat({ name, silentMs }: RegisteredNode, before: readonly RegisteredNode[]): boolean {
  const known = before.find((row) => row.name === name)
  return known === undefined || silentMs < known.silentMs
}
