// Registers this node under its name, unless another running node owns that name.

import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { isLoopback, parseAddress } from '../../base/net/address.ts'
import { HelloRefused, LoopbackAdvertised, NameTaken } from '../errors.ts'
import type { Transport } from '../transport/transport.ts'
import type { ActiveRegistration, NodeIdentity, RegisteredNode, Registry, RenewalReason } from './registry.ts'

export interface NodeRegistrarDeps {
  readonly registry: Registry
  readonly transport: Pick<Transport, 'introduce' | 'dial'>
  /** Stores and returns a new name for this node. */
  readonly rename: () => Promise<string>
  readonly clock: Clock
  readonly logger: Logger
}

export interface Renewal {
  readonly registration: ActiveRegistration
  readonly why: RenewalReason
}

/** A running owner answers within one round trip. A stopped process does not answer at all. */
const dialTimeoutMs = 1500
/** Each attempt fails only if another node registered under the same name in the meantime. */
const attemptsMax = 5

export class NodeRegistrar {
  readonly #deps: NodeRegistrarDeps
  /** Kept until the registration succeeds, so that a retry does not leave a second row. */
  #newName: string | undefined

  constructor(deps: NodeRegistrarDeps) {
    this.#deps = deps
  }

  /**
   * Registers a node that starts.
   * @throws {NameTaken} another process runs under the name
   * @throws {LoopbackAdvertised} nodes on other machines could not reach this one
   */
  async register(identity: NodeIdentity): Promise<ActiveRegistration> {
    const { registry } = this.#deps
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const rows = await registry.rows()
      const remoteNode = findUnreachable(identity, rows)
      if (remoteNode) throw new LoopbackAdvertised(identity.address, remoteNode.name)
      const row = rows.find(({ name }) => name === identity.name)
      if (row && mayServe(row)) await this.#requireDead(identity, row)
      const life = await registry.register(identity, row?.life)
      if (life !== undefined) return { identity, life }
    }
    throw new NameTaken(identity.name, identity.address)
  }

  /** Registers a new generation. The name stays the same unless another node has taken it. */
  async renew(lost: ActiveRegistration, reported: RenewalReason): Promise<Renewal> {
    const { registry, rename } = this.#deps
    const rows = await registry.rows()
    const why = rows.some((row) => isEarlierGeneration(row, lost)) ? 'other-history' : reported
    if (why === 'taken') this.#newName ??= await rename()
    const renewed = { ...lost.identity, name: this.#newName ?? lost.identity.name }
    const row = rows.find(({ name }) => name === renewed.name)
    const life = await registry.register(renewed, row?.life)
    if (life === undefined) throw new NameTaken(renewed.name, renewed.address)
    this.#newName = undefined
    return { registration: { identity: renewed, life }, why }
  }

  /** A killed process leaves a row with status `alive`, so only a dial shows whether the owner still runs. */
  async #requireDead(identity: NodeIdentity, row: RegisteredNode): Promise<void> {
    const { transport, logger, registry, clock } = this.#deps
    const [own, its] = [parseAddress(identity.address), parseAddress(row.address)]
    if (!own || !its) return
    const { name } = identity
    transport.introduce({ name, life: 0, address: own })
    try {
      await transport.dial(its, dialTimeoutMs, { name })
    } catch (error) {
      if (error instanceof HelloRefused && error.reason === 'name-conflict')
        throw new NameTaken(name, row.address)
      // The port has no listener, belongs to this node, or belongs to a node of another datastore.
      const isGone =
        codeOf(error) === 'nothing-listens' ||
        (error instanceof HelloRefused && ['self', 'foreign-datastore'].includes(error.reason))
      if (isGone) return
      logger.warn('node name taken over: previous owner does not answer', {
        address: row.address,
        error,
      })
      if (row.refusesAfterMs === null) return
      // The previous owner may still serve, so it counts as a node until its freshness bound has passed.
      await registry.forceLeave(name)
      await clock.sleep(row.refusesAfterMs)
    }
  }
}

/**
 * A restore or a failover brings back the row of an earlier run of this node. A row with another address may
 * belong to a process that still serves, and must stay counted.
 */
function isEarlierGeneration(row: RegisteredNode, { identity, life }: ActiveRegistration): boolean {
  return row.name === identity.name && row.address === identity.address && row.life < life
}

/** A node that was forced out serves until it learns of that or exceeds its freshness bound. */
function mayServe({ status, forced, expired }: RegisteredNode): boolean {
  return (status !== 'left' || forced) && !expired
}

/** Returns a node on another machine, which cannot reach this node's loopback address. */
export function findUnreachable(
  { name, address }: Pick<NodeIdentity, 'name' | 'address'>,
  rows: readonly RegisteredNode[],
): RegisteredNode | undefined {
  if (!isLoopback(parseAddress(address)?.host ?? '')) return undefined
  return rows.find((row) => row.status !== 'left' && !row.expired && hostOf(row.name) !== hostOf(name))
}

/** A name is `<host>_<advertised address>_<id>`. */
function hostOf(name: string): string {
  return name.replace(/_[^_]*_[^_]*$/, '')
}
