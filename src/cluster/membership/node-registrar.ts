// Registers this node under its name, unless another running node owns that name. `life` is the generation of
// a registration.

import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { isLoopback, parseAddress } from '../../base/net/address.ts'
import { hostOf, lineageOf } from '../../base/node-name.ts'
import type { Position } from '../../base/stamp.ts'
import { DatastoreAway, DatastoreError } from '../../datastore/postgres/errors.ts'
import { HelloRefused, LoopbackAdvertised, NameTaken } from '../errors.ts'
import type { Transport } from '../transport/transport.ts'
import { isDataPlane, isInMesh } from './member.ts'
import {
  type ActiveRegistration,
  type NodeIdentity,
  type OwnRegistry,
  type RegisteredNode,
  type RenewalReason,
  sponsoredGeneration,
} from './registry.ts'

export interface NodeRegistrarDeps {
  readonly registry: OwnRegistry
  /**
   * Finds out whether the process that has written `row` still runs.
   * @throws if it neither responds nor has certainly exited
   */
  readonly ownerRuns: (identity: NodeIdentity, row: RegisteredNode) => Promise<boolean>
  /** Stores and returns a new name for this node. */
  readonly rename: () => Promise<string>
  readonly clock: Clock
  readonly logger: Logger
}

export interface Start {
  readonly registration: ActiveRegistration
  /** The generation that the registration has replaced, if writers counted it until then. */
  readonly countedGeneration: Position | undefined
}

export interface Renewal {
  readonly registration: ActiveRegistration
  readonly why: RenewalReason
}

/** A running owner responds within one round trip. A suspended process does not respond at all. */
export const ownerTimeoutMs = 1500
/** Each attempt fails only if another node registered under the same name in the meantime. */
const attemptsMax = 5

export class NodeRegistrar {
  readonly #deps: NodeRegistrarDeps
  /** Kept until the registration succeeds, so that a retry does not leave a second row. */
  #newName: string | undefined
  /** Set when the response to a registration at startup was lost, until a later registration succeeds. */
  #isOutcomeUnknown = false
  /** After a failover, one of these may be higher than the present generation. */
  readonly #previousGenerations = new Set<Position>()

  constructor(deps: NodeRegistrarDeps) {
    this.#deps = deps
  }

  /**
   * Registers a node that starts.
   * @throws {NameTaken} another process runs under the name
   * @throws {LoopbackAdvertised} nodes on other machines could not reach this one
   */
  async register(identity: NodeIdentity): Promise<Start> {
    const { registry } = this.#deps
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const rows = await registry.rows()
      const remoteNode = findUnreachable(identity, rows)
      if (remoteNode) throw new LoopbackAdvertised(identity.address, remoteNode.name)
      const row = rows.find(({ name }) => name === identity.name)
      if (row && mayServe(row)) await this.#requireDead(identity, row)
      const life = await registry.register(identity, row?.life).catch((error) => {
        this.#isOutcomeUnknown ||= codeOf(error) === 'outcome-unknown'
        throw error
      })
      if (life === undefined) continue
      this.#isOutcomeUnknown = false
      const countedGeneration = row?.status === 'alive' && !row.expired ? row.life : undefined
      return { registration: { identity, life }, countedGeneration }
    }
    throw new NameTaken(identity.name, identity.address)
  }

  /** Registers a new generation. The name stays the same unless another node has taken it. */
  async renew(lost: ActiveRegistration, reported: RenewalReason): Promise<Renewal> {
    const { registry, rename } = this.#deps
    this.#previousGenerations.add(lost.life)
    const rows = await registry.rows()
    const why = this.#reasonOf(lost, reported, rows)
    if (why === 'taken') this.#newName ??= await rename()
    const renewed = { ...lost.identity, name: this.#newName ?? lost.identity.name }
    const row = rows.find(({ name }) => name === renewed.name)
    let life = await registry.register(renewed, row?.life)
    // After a failover, another node may have written the lost row back since the read.
    if (renewed.name === lost.identity.name) life ??= await registry.register(renewed, lost.life)
    if (life === undefined) throw new NameTaken(renewed.name, renewed.address)
    this.#newName = undefined
    this.#isOutcomeUnknown = false
    return { registration: { identity: renewed, life }, why }
  }

  /**
   * Returns the real reason for a renewal. If the row that holds the name is this node's own, the name is not
   * really taken.
   */
  #reasonOf(
    lost: ActiveRegistration,
    reported: RenewalReason,
    rows: readonly RegisteredNode[],
  ): RenewalReason {
    const { name, address } = lost.identity
    // A row with another address may belong to a process that still serves, and must stay counted.
    const row = rows.find((one) => one.name === name && one.address === address)
    // The node's sponsor has written the row.
    if (row && lost.life === sponsoredGeneration) return 'resumed'
    // A restore or a failover brings back the row of an earlier run.
    if (row && row.life < lost.life) return 'other-history'
    // Another node has written back a lost row of this run.
    if (row && this.#previousGenerations.has(row.life) && reported === 'taken') return 'other-history'
    return row && this.#isOutcomeUnknown && reported === 'taken' ? 'resumed' : reported
  }

  /**
   * A killed process leaves a row with status `alive`, so the row cannot show whether its owner runs. The
   * owner has had this node's host name (node/host/identity.ts), so an unresponsive owner is assumed to be
   * this node's previous run.
   */
  async #requireDead(identity: NodeIdentity, row: RegisteredNode): Promise<void> {
    const { ownerRuns, logger, registry, clock } = this.#deps
    const { name, address, refusesAfterMs } = row
    const runs = await ownerRuns(identity, row).catch((error) => {
      // If a data plane's request fails, that proves nothing about the owner.
      if (error instanceof DatastoreAway || error instanceof DatastoreError) throw error
      logger.warn('node name taken over: previous owner does not answer', { address, error })
    })
    if (runs === true) throw new NameTaken(name, address)
    if (runs === false || refusesAfterMs === null) return
    // The previous owner may still serve, so it counts as a node until its freshness bound has passed.
    await registry.forceLeave(name)
    await clock.sleep(refusesAfterMs)
  }
}

/** `NodeRegistrarDeps.ownerRuns` in the mesh. */
export async function dialOwner(
  transport: Pick<Transport, 'introduce' | 'dial'>,
  { name, address }: NodeIdentity,
  row: RegisteredNode,
): Promise<boolean> {
  const [ownAddress, ownerAddress] = [parseAddress(address), parseAddress(row.address)]
  if (!ownAddress || !ownerAddress) return false
  transport.introduce({ name, life: 0, address: ownAddress })
  try {
    await transport.dial(ownerAddress, ownerTimeoutMs, { name })
    return false
  } catch (error) {
    const reason = error instanceof HelloRefused ? error.reason : codeOf(error)
    if (reason === 'name-conflict') return true
    // The port has no listener, belongs to this node, or belongs to a node of another datastore.
    if (reason === 'nothing-listens' || reason === 'self' || reason === 'foreign-datastore') return false
    throw error
  }
}

/** A node that was forced out serves until it detects that or exceeds its freshness bound. */
function mayServe({ status, forced, expired }: RegisteredNode): boolean {
  return (status !== 'left' || forced) && !expired
}

/**
 * Returns a node of the mesh on another machine, which cannot reach this node's loopback address. Previous
 * names of the working directory do not count, or the row of a killed container would block its replacement.
 */
export function findUnreachable(
  { name, address }: Pick<NodeIdentity, 'name' | 'address'>,
  rows: readonly RegisteredNode[],
): RegisteredNode | undefined {
  if (isDataPlane(name) || !isLoopback(parseAddress(address)?.host ?? '')) return undefined
  const lineage = lineageOf(name)
  return rows
    .filter((row) => isInMesh(row) && row.status !== 'left' && !row.expired)
    .find((row) => hostOf(row.name) !== hostOf(name) && !(lineage && lineage === lineageOf(row.name)))
}
