// Reads the registered nodes regularly: adds unknown ones to the membership, records leaves that their nodes
// could not, removes expired rows, and detects that other nodes cannot reach this one.
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position } from '../../base/stamp.ts'
import { LoopbackAdvertised } from '../errors.ts'
import type { RegistryRead } from './known-registrations.ts'
import type { Member, MemberStatus } from './member.ts'
import { findUnreachable } from './node-registrar.ts'
import type { NodeIdentity, RegisteredNode, Registry } from './registry.ts'

export interface RegistrySyncDeps {
  readonly registry: Pick<Registry, 'leave' | 'removeExpired'>
  readonly read: () => Promise<RegistryRead>
  readonly self: () => NodeIdentity | undefined
  readonly statusOf: (name: string) => MemberStatus | undefined
  /** Returns the member if it announced itself that it has left. */
  readonly findDeparted: (name: string) => Pick<Member, 'life' | 'sinceMs'> | undefined
  /** The rows contain every change up to `asOf`, and maybe later ones. */
  readonly reconcile: (rows: readonly RegisteredNode[], asOf: Position) => void
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * Nodes that start together may miss each other's rows at first, so recently started nodes read more often.
 */
const startupIntervalMs = 3000
const startupPeriodMs = 60_000
const intervalMs = 10_000
/**
 * A failed read is repeated this soon. The end of an outage often ends a partition too, and the rows show
 * which members to dial.
 */
const retryIntervalMs = 1000

/**
 * Time that a row must stay expired, with the datastore reachable, before its node counts as permanently
 * expired: three heartbeat intervals. After a datastore outage or a clock change, every row looks expired
 * until its node writes the next heartbeat.
 */
const confirmationMs = 30_000

export class RegistrySync {
  readonly #deps: RegistrySyncDeps
  /** Start of the current series of successful reads. */
  #contactSinceMs: number | undefined
  /** The expired rows by generation and name, and the first read of this series that found them so. */
  #expiredSinceMs: ReadonlyMap<string, number> = new Map()
  #isUnreachable = false

  constructor(deps: RegistrySyncDeps) {
    this.#deps = deps
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    const startMs = clock.monotonic()
    while (!signal.aborted) {
      await this.syncOnce()
      const normalMs = clock.monotonic() - startMs < startupPeriodMs ? startupIntervalMs : intervalMs
      await clock.sleep(this.#contactSinceMs === undefined ? retryIntervalMs : normalMs, signal)
    }
  }

  /** Never throws. */
  async syncOnce(): Promise<void> {
    const { read, reconcile, logger, clock } = this.#deps
    try {
      const { rows, asOf, requestedAtMs } = await read()
      const nowMs = clock.monotonic()
      this.#contactSinceMs ??= nowMs
      const expired = rows.filter((row) => row.expired).map(keyOf)
      this.#expiredSinceMs = new Map(expired.map((key) => [key, this.#expiredSinceMs.get(key) ?? nowMs]))
      reconcile(rows, asOf)
      this.#checkAddress(rows)
      await this.#recordLeaves(rows, requestedAtMs)
      await this.#removeExpired(rows)
    } catch (error) {
      this.#contactSinceMs = undefined
      this.#expiredSinceMs = new Map()
      logger.debug('registered nodes not read', { error })
    }
  }

  /**
   * Returns true if a node's row has stayed expired for long enough to be sure, and the node is not an alive
   * member.
   */
  isConfirmedExpired(node: Pick<RegisteredNode, 'name' | 'life'>): boolean {
    const { statusOf, clock } = this.#deps
    const sinceMs = this.#expiredSinceMs.get(keyOf(node)) ?? Number.POSITIVE_INFINITY
    return statusOf(node.name) !== 'alive' && clock.monotonic() - sinceMs >= confirmationMs
  }

  /**
   * Records the leave of nodes that stopped while they could not reach the datastore, since writes count
   * rows. A node that may start again without the datastore announces no leave, so it stays counted.
   */
  async #recordLeaves(rows: readonly RegisteredNode[], requestedAtMs: number): Promise<void> {
    const { registry, findDeparted, logger } = this.#deps
    for (const { name, life, status, silentMs } of rows) {
      const departed = findDeparted(name)
      if (status === 'left' || departed?.life !== life) continue
      // After a restore, a later process can register with the same name and generation. A heartbeat that is
      // newer than the leave shows that the row belongs to such a process.
      if (requestedAtMs - silentMs > departed.sinceMs) continue
      await registry.leave(name, life, 'left')
      logger.info('leave of member recorded', { member: name, life })
    }
  }

  /**
   * Removes expired rows. Since this node may be the isolated one, it must have had contact with the
   * datastore for a full time to live.
   */
  async #removeExpired(rows: readonly RegisteredNode[]): Promise<void> {
    const { registry, self, statusOf, clock, logger } = this.#deps
    const ttlMs = (self()?.ttlSeconds ?? Number.POSITIVE_INFINITY) * 1000
    if (clock.monotonic() - (this.#contactSinceMs ?? Number.POSITIVE_INFINITY) < ttlMs) return
    const expiredNames = rows
      .filter(({ name, expired }) => expired && statusOf(name) !== 'alive')
      .map(({ name }) => name)
    if (expiredNames.length === 0) return
    await registry.removeExpired(expiredNames)
    logger.info('expired nodes removed', { nodes: expiredNames })
  }

  #checkAddress(rows: readonly RegisteredNode[]): void {
    const identity = this.#deps.self()
    const remoteNode = identity && findUnreachable(identity, rows)
    if (remoteNode && !this.#isUnreachable) {
      const error = new LoopbackAdvertised(identity.address, remoteNode.name)
      this.#deps.logger.error('other nodes cannot reach this one', { error, hint: error.hint })
    }
    this.#isUnreachable = remoteNode !== undefined
  }
}

function keyOf({ name, life }: Pick<RegisteredNode, 'name' | 'life'>): string {
  return `${life} ${name}`
}
