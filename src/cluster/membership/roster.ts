// Decides which nodes count in the `X-Troop-Applied` header, and which of them are worth waiting for. A write
// gets the registered nodes from its own commit. For everything else, the roster keeps them in memory, from
// reads of the registry and from the log, so that they also count while the datastore is unreachable. `life`
// is the generation of a registration.
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { Position } from '../../base/stamp.ts'
import type { FailedNodes } from '../../reports/node-reports.ts'
import type { NodeChange } from './joins.ts'
import { isDataPlane, isInMesh, type Member, type MemberStatus, type PeerAddress } from './member.ts'
import type { RegisteredNode } from './registry.ts'

export interface RosterDeps {
  readonly rows: () => Promise<readonly RegisteredNode[]>
  readonly isUnreachable: () => boolean
  readonly self: () => string
  /** Returns all members, including this node. */
  readonly members: () => readonly Member[]
  readonly statusOf: (name: string) => MemberStatus | undefined
  /** See `RegistrySync.isConfirmedExpired`. */
  readonly isConfirmedExpired: (node: Generation) => boolean
  /** Called after each read of the registry. */
  readonly onRead?: () => void
  readonly uptimeMs: () => number
  readonly clock: Clock
}

interface Generation {
  readonly name: string
  readonly life: Position
  readonly expired: boolean
}

export interface Registration extends Generation, PeerAddress {
  readonly hasLeft: boolean
  /** Unknown after a start without the datastore. */
  readonly version?: string
}

/** Registered nodes that are not yet known members are waited for during this time after startup. */
export const unknownNodeWaitMs = 10_000
/** A slower read of the registry is not awaited. It could add only nodes that the log has not shown yet. */
const refreshLimitMs = 1000
/** Nodes write a heartbeat every 10 s, and a busy one may miss two. */
const freshHeartbeatMs = 30_000

export class Roster {
  readonly #deps: RosterDeps
  #entries = new Map<string, Registration>()
  /** For each running read of the registry, the changes that its rows may lack. */
  readonly #changesDuringReads = new Set<NodeChange[]>()
  /** Nodes that were removed by force, and the time at which `on_stale: refuse` stops them from serving. */
  readonly #lapsesAtMs = new Map<string, number>()

  constructor(deps: RosterDeps) {
    this.#deps = deps
  }

  /** Returns false for a registered node that has expired permanently. */
  counts(node: Generation): boolean {
    return !(node.expired && this.#deps.isConfirmedExpired(node))
  }

  /** Returns false for failed and left nodes. An unknown node may still be starting, but not for long. */
  mayRespond(name: string): boolean {
    const status = this.#deps.statusOf(name)
    if (status !== undefined) return status === 'alive' || status === 'leaving'
    return this.#deps.uptimeMs() < unknownNodeWaitMs
  }

  /** Like `mayRespond`, but returns false for an unknown node. */
  isResponsive(name: string): boolean {
    const status = this.#deps.statusOf(name)
    return status === 'alive' || status === 'leaving' || name === this.#deps.self()
  }

  /**
   * Returns the status to show. Members take the silence of a leaving node for its departure, but writes
   * count it until its row agrees.
   */
  shownStatus({ status, life }: Member, row: RegisteredNode | undefined): MemberStatus {
    if (status !== 'left' || row?.status !== 'leaving' || row.life !== life || !this.counts(row))
      return status
    return row.silentMs < freshHeartbeatMs ? 'leaving' : 'failed'
  }

  /** Returns this node, the registered ones, and members whose registration is not known yet. */
  list(): PeerAddress[] {
    const nodes = new Map<string, PeerAddress>()
    for (const { name, address, life, status } of this.#deps.members())
      if (status !== 'left') nodes.set(name, { name, address, life })
    for (const entry of this.#entries.values()) {
      const { name, address, life } = entry
      if (life < (nodes.get(name)?.life ?? life)) continue
      if (this.#mayServe(entry)) nodes.set(name, { name, address, life })
      else if (name !== this.#deps.self()) nodes.delete(name)
    }
    return [...nodes.values()]
  }

  dataPlanes(): Registration[] {
    return [...this.#entries.values()].filter(({ name }) => isDataPlane(name))
  }

  /** Reads the registry, unless the datastore is unreachable or slow. Never throws. */
  async refresh(limitMs: number): Promise<void> {
    if (this.#deps.isUnreachable()) return
    const ignore = () => {}
    const reading = this.read().then(ignore, ignore)
    await waitAtMost(this.#deps.clock, Math.min(limitMs, refreshLimitMs), reading)
  }

  /**
   * Returns the rows of the registry, and remembers them.
   * @throws {DatastoreAway} {DatastoreError}
   */
  async read(): Promise<readonly RegisteredNode[]> {
    const changes: NodeChange[] = []
    this.#changesDuringReads.add(changes)
    try {
      const rows = await this.#deps.rows()
      this.#entries = new Map(rows.map((row) => [row.name, { ...row, hasLeft: row.status === 'left' }]))
      for (const change of changes) this.#apply(change)
      this.#deps.onRead?.()
      return rows
    } finally {
      this.#changesDuringReads.delete(changes)
    }
  }

  /** @throws {DatastoreAway} {DatastoreError} */
  async readFailed(): Promise<FailedNodes> {
    const failed = (await this.#readOthers()).filter(({ name }) => !this.isResponsive(name))
    const namesOf = (isBeating: boolean) =>
      failed.filter(({ silentMs }) => silentMs < freshHeartbeatMs === isBeating).map(({ name }) => name)
    return { silent: namesOf(false).sort(), beating: namesOf(true).sort() }
  }

  /**
   * Returns the other running nodes that advertise `address`. A node that had the address before this one has
   * written no heartbeat since this one started.
   * @throws {DatastoreAway} {DatastoreError}
   */
  async readSharing(address: string): Promise<string[]> {
    const silentMsMax = Math.min(this.#deps.uptimeMs(), freshHeartbeatMs)
    const rows = (await this.#readOthers()).filter(isInMesh)
    return rows.filter((row) => row.address === address && row.silentMs < silentMsMax).map(({ name }) => name)
  }

  /** Restores the nodes that the previous run saved, for a start without the datastore. */
  resume(nodes: readonly PeerAddress[]): void {
    for (const node of nodes) this.#entries.set(node.name, { ...node, expired: false, hasLeft: false })
  }

  onApplied(changes: readonly NodeChange[]): void {
    for (const change of changes) {
      this.#apply(change)
      for (const missed of this.#changesDuringReads) missed.push(change)
    }
  }

  async #readOthers(): Promise<RegisteredNode[]> {
    return (await this.read()).filter(({ name, status }) => status !== 'left' && name !== this.#deps.self())
  }

  #apply({ position, old, new: row }: NodeChange): void {
    const name = String((row ?? old)?.name)
    this.#lapsesAtMs.delete(name)
    if (!row) return void this.#entries.delete(name)
    this.#entries.set(name, {
      name,
      address: String(row.cluster_listening_address),
      // A registration event contains no `life` yet, see `isJoin`.
      life: Number(row.life ?? position),
      expired: false,
      hasLeft: row.status === 'left',
      version: String(row.version),
    })
    if (row.forced_at && row.refuses_after_ms)
      this.#lapsesAtMs.set(name, this.#deps.clock.monotonic() + Number(row.refuses_after_ms))
  }

  #mayServe(entry: Registration): boolean {
    if (!entry.hasLeft) return this.counts(entry)
    return this.#deps.clock.monotonic() < (this.#lapsesAtMs.get(entry.name) ?? Number.NEGATIVE_INFINITY)
  }
}
