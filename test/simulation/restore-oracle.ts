// Checks the simulation's invariants about a datastore that is half restored, emptied, or rejects writes. C2
// covers the reads of half-filled tables.

import type { Receipt } from '../../src/catalog/local-copy/receipt.ts'
import { DatastoreAway, DatastoreError } from '../../src/datastore/postgres/errors.ts'
import { hasRoutes, type State } from './datastore.ts'
import type { SimulatedNode } from './node.ts'
import type { CopyFile } from './storage.ts'
import type { World } from './world.ts'

/** The files that a process found, and its attempts to register. */
interface Start {
  readonly atMs: number
  readonly receipt: Receipt | undefined
  readonly copy: CopyFile | undefined
  /** Whether the process could open its copy when it began. */
  readonly hasKey: boolean
  readonly registrations: Set<'committed' | 'unknown'>
}

export class RestoreOracle {
  readonly #world: World
  readonly #starts = new Map<SimulatedNode, Start>()

  constructor(world: World) {
    this.#world = world
  }

  onStart(node: SimulatedNode): void {
    const { disk } = node.directory
    const files = { receipt: disk?.peek<Receipt>('receipt'), copy: disk?.peek<CopyFile>('copy') }
    const hasKey = node.hasKey(files.copy?.state.keyId)
    this.#starts.set(node, { ...files, hasKey, atMs: this.#world.scheduler.now, registrations: new Set() })
  }

  onRegistration(node: SimulatedNode, outcome: 'committed' | 'unknown'): void {
    this.#startOf(node).registrations.add(outcome)
  }

  /** A data plane fetches the copy of a control plane. Only one that has loaded its own may keep that. */
  onTransfer(node: SimulatedNode): void {
    const { label } = node
    if (node.applied.position < 0 && this.#hasValidCopy(node))
      this.#world.oracle.fail('start', `${label} has a valid copy, and fetches one`)
    this.#starts.set(node, { ...this.#startOf(node), copy: undefined })
  }

  /** The server has carried out a write of the node. */
  checkWrite({ label }: SimulatedNode): void {
    const { datastore, oracle } = this.#world
    if (datastore.condition !== 'whole') oracle.fail('whole', `${label} commits a write that leaves no event`)
  }

  /** The node has loaded `state`, and was at `before`. */
  checkLoad(node: SimulatedNode, before: State | undefined, state: State): void {
    const { datastore, oracle } = this.#world
    const held = before ? this.#clusterAt(node, before) : this.#clusterOnDisk(node)
    if (!held || held === state.cluster || datastore.wasWanted(state.cluster)) return
    oracle.fail(
      'kept',
      `${node.label} gives up its configuration for an empty cluster, and nobody has agreed`,
    )
  }

  /** The node replaces its copy, and does not set it aside. */
  checkDeletion({ label }: SimulatedNode, copy: CopyFile, successor: CopyFile): void {
    const { datastore, oracle } = this.#world
    if (!isComplete(successor)) oracle.fail('kept', `${label} gives up its copy for an incomplete one`)
    const held = datastore.state(copy.state.stamp.digest) as State
    const loaded = datastore.state(successor.state.stamp.digest) as State
    if (held.cluster === loaded.cluster || held.cluster === datastore.head.cluster) return
    const lacksRows = [...copy.tables].some(([name, rows]) =>
      rows.keys().some((id) => !successor.tables.get(name)?.has(id)),
    )
    if (lacksRows) oracle.fail('kept', `${label} deletes its copy at ${held.position} for another cluster`)
  }

  /** The node waits or exits instead of starting from its copy. */
  checkRefusedStart(node: SimulatedNode, error: unknown, reason: string): void {
    if (!(error instanceof DatastoreAway || rejectsWrites(error))) return
    // Only a node with Postgres invalidates its receipt when it registers.
    if (!node.dataPlane && this.#startOf(node).registrations.size > 0) return
    if (!this.#hasValidCopy(node)) return
    this.#world.oracle.fail('start', `${node.label} has a valid copy, and does not start: ${reason}`)
  }

  /** The node has registered for its start, and has not loaded its copy. */
  checkFullStart(node: SimulatedNode): void {
    const { datastore, oracle, marks } = this.#world
    const { receipt, copy, hasKey, registrations } = this.#startOf(node)
    if (!receipt || copy?.state.id !== receipt.copyId || !isComplete(copy)) return
    if (!hasKey || !this.#couldRead(node) || registrations.has('unknown')) return
    if (oracle.hasLostWrites || marks.counts.has('fault: datastore errors')) return
    if (!datastore.has(copy.state.stamp) || !datastore.has(receipt.stamp)) return
    oracle.fail('start', `${node.label} fills a new copy, although the log leads on from its own`)
  }

  /** Called when the node resumes the generation that its receipt records. */
  checkResumed(node: SimulatedNode): void {
    if (!this.#startOf(node).registrations.has('committed')) return
    this.#world.oracle.fail('lease', `${node.label} resumes a life that its own registration has ended`)
  }

  #hasValidCopy(node: SimulatedNode): boolean {
    const { receipt, copy, hasKey } = this.#startOf(node)
    if (!receipt || !copy || !this.#couldRead(node) || node.settings.onStale === 'refuse') return false
    if (!hasKey) return false
    const { copyId, stamp, registration, writtenAt, leaseEndsAt } = receipt
    const now = node.process.clock.now()
    const isOwn =
      registration.name === node.directory.name && registration.address.startsWith(`${node.host}:`)
    const isCurrent =
      isComplete(copy) && copy.state.id === copyId && copy.state.stamp.position >= stamp.position
    const hasLease = writtenAt <= now && now < (leaseEndsAt ?? 0)
    return isOwn && isCurrent && (hasLease || node.settings.copy?.start === 'always')
  }

  /** A running node has its routes in memory, and its other rows only in a copy. */
  #clusterAt(node: SimulatedNode, state: State): string | undefined {
    const copy = node.directory.disk?.peek<CopyFile>('copy')
    const hasCopy = copy && isComplete(copy) && copy.state.rows > 0 && this.#couldRead(node)
    return hasRoutes(state.tables) || (hasCopy && hasRows(state)) ? state.cluster : undefined
  }

  /** Only the receipt identifies the cluster to which a starting node's copy belongs. */
  #clusterOnDisk(node: SimulatedNode): string | undefined {
    const { receipt } = this.#startOf(node)
    const state = receipt && this.#world.datastore.state(receipt.stamp.digest)
    return state && hasRows(state) && this.#couldRead(node) ? state.cluster : undefined
  }

  /** Returns true if neither a disk problem nor a pause has kept the process from its files. */
  #couldRead(node: SimulatedNode): boolean {
    const { atMs } = this.#startOf(node)
    return node.directory.disk?.isHealthySince(atMs) === true && node.process.resumedAtMs < atMs
  }

  #startOf(node: SimulatedNode): Start {
    return this.#starts.get(node) as Start
  }
}

function rejectsWrites(error: unknown): boolean {
  return error instanceof DatastoreError && ['25006', '53100'].includes(error.sqlState ?? '')
}

function hasRows({ tables }: State): boolean {
  return [...tables.values()].some(({ size }) => size > 0)
}

function isComplete({ state }: CopyFile): boolean {
  return state.entities.every((entity) => entity.isComplete)
}
