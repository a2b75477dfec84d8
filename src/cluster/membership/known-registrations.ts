// Keeps the registrations of other nodes in memory, and writes back those that a failover or a restore has
// lost. A node that is cut off cannot register again by itself, but keeps serving. `life` is a registration's
// generation.
//
// Invariant: a registration is only dropped if the node has left or was removed, if the datastore has a newer
// registration or belongs to another cluster, or after its time to live. A row that is merely missing proves
// nothing, since a read can reach the new log history before the follower has detected it.
import type { Clock } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position, Stamp } from '../../base/stamp.ts'
import type { Recipient } from '../delivery/acknowledgements.ts'
import type { NodeChange } from './joins.ts'
import type { RegisteredNode, Registry } from './registry.ts'
import type { Roster } from './roster.ts'

export interface KnownRegistrationsDeps {
  readonly registry: Pick<Registry, 'writeBack' | 'forceLeave'>
  readonly log: { head(): Promise<Stamp> }
  readonly roster: Pick<Roster, 'read' | 'counts'>
  /** Returns the name of this node, which registers again by itself. */
  readonly self: () => string
  readonly clusterId: () => string
  /** Returns true if members have reported that this generation has left or was forced out. */
  readonly hasEnded: (name: string, life: Position) => boolean
  readonly clock: Clock
  readonly logger: Logger
}

export interface RegistryRead {
  /** Lost registrations that are not written back yet are listed in place of their rows. */
  readonly rows: readonly RegisteredNode[]
  /** The rows contain every change up to this position, and maybe later ones. */
  readonly asOf: Position
  /** The rows were requested at this time, on the monotonic clock. */
  readonly requestedAtMs: number
}

/** Where and when this node has seen a row. */
interface Source {
  readonly stamp: Stamp
  readonly cluster: string
  readonly atMs: number
}

interface KnownRegistration extends Source {
  readonly node: RegisteredNode
  /** True from a change of history until an event or a read has shown what became of the row. */
  needsRecheck?: boolean
  /** True once the datastore has found that the registration has ended, rather than been lost. */
  isOver?: boolean
}

export class KnownRegistrations {
  readonly #deps: KnownRegistrationsDeps
  readonly #known = new Map<string, KnownRegistration>()
  /**
   * The registrations that need a recheck, each with the position from which the datastore is correct about
   * it. An entry outlasts the recheck, since a write may commit before a row is restored, and be delivered
   * afterwards.
   */
  #gaps = new Map<string, { readonly known: KnownRegistration; until: Position }>()
  /** For each running read, the names for which its result may be stale. */
  readonly #changedDuringReads = new Set<Set<string>>()
  readonly #writtenBack = new Set<string>()

  constructor(deps: KnownRegistrationsDeps) {
    this.#deps = deps
  }

  /**
   * Reads the registered nodes, and writes back the lost ones.
   * @throws {DatastoreAway} {DatastoreError}
   */
  async read(): Promise<RegistryRead> {
    const first = await this.#compare()
    if (first.lost.length === 0) return first
    for (const known of first.lost) await this.#writeBack(known)
    return this.#compare()
  }

  /** @param stamp  the end of the transaction */
  onApplied(changes: readonly NodeChange[], stamp: Stamp): void {
    for (const { position, old, new: row } of changes) {
      const name = String((row ?? old)?.name)
      const known = this.#known.get(name)
      // A read has been ahead of the follower.
      if (known && !known.needsRecheck && known.stamp.position > stamp.position) continue
      this.#replace(name, row ? { ...this.#source(stamp), node: nodeOf(row, position) } : undefined, position)
    }
  }

  /** Records a full reload that may belong to a different history. The caller must `read` soon. */
  markForRecheck(): void {
    this.#gaps = new Map()
    for (const [name, known] of this.#known) {
      known.needsRecheck = true
      this.#gaps.set(name, { known, until: Number.POSITIVE_INFINITY })
      this.#markChanged(name)
    }
  }

  /** Returns the nodes that the write at `position` must count, although its commit has not found them. */
  missingFrom(found: readonly Recipient[], position: Position): Recipient[] {
    const missing: Recipient[] = []
    for (const [name, { known, until }] of this.#gaps)
      if (position < until && this.#mayServe(known) && !found.some((node) => node.name === name))
        missing.push({ name, life: known.node.life, lapsesMs: null })
    return missing
  }

  /**
   * Removes a node by force. A missing row is written back first, since only a row can record the removal for
   * nodes that would write it back later. Returns false if the node does not exist.
   */
  async forceLeave(name: string): Promise<boolean> {
    const { registry } = this.#deps
    const known = this.#known.get(name)
    const hadRow = await registry.forceLeave(name)
    const isLost = !hadRow && known !== undefined && this.#mayServe(known)
    if (isLost) {
      await this.#writeBack(known)
      await registry.forceLeave(name)
    }
    if (this.#known.get(name) === known) this.#replace(name, undefined, 0)
    return hadRow || isLost
  }

  /** Returns the names of the rows that this node has written back since the last call. */
  takeWrittenBack(): string[] {
    const names = [...this.#writtenBack]
    this.#writtenBack.clear()
    return names
  }

  /** Adopts the current rows, apart from the registrations that they may have lost. */
  async #compare(): Promise<RegistryRead & { readonly lost: readonly KnownRegistration[] }> {
    const { log, roster } = this.#deps
    const changed = new Set<string>()
    this.#changedDuringReads.add(changed)
    try {
      const source = this.#source(await log.head())
      const rows = new Map((await roster.read()).map((row) => [row.name, row]))
      // A row that needs a recheck may have come back after the first read of the head.
      const hasRechecks = this.#known.values().some(({ needsRecheck }) => needsRecheck)
      const until = hasRechecks ? (await log.head()).position : 0
      const lost: KnownRegistration[] = []
      for (const name of new Set([...this.#known.keys(), ...rows.keys()])) {
        const [known, node] = [this.#known.get(name), rows.get(name)]
        if (known && this.#mayServe(known) && !known.isOver && isBehind(node, known.node)) {
          rows.set(name, known.node)
          if (!changed.has(name)) lost.push(known)
        } else if (!changed.has(name))
          this.#replace(name, node && roster.counts(node) ? { ...source, node } : undefined, until)
      }
      return { rows: [...rows.values()], asOf: source.stamp.position, requestedAtMs: source.atMs, lost }
    } finally {
      this.#changedDuringReads.delete(changed)
    }
  }

  /** Never rejects: the next read tries again, and one rejected row must not block the rest. */
  async #writeBack(known: KnownRegistration): Promise<void> {
    const { registry, clock, logger } = this.#deps
    const { node, stamp, cluster, atMs } = known
    const { name, life } = node
    if (this.#known.get(name) !== known || !this.#mayServe(known)) return
    try {
      if (await registry.writeBack({ node, stamp, cluster, ageMs: clock.monotonic() - atMs })) {
        this.#writtenBack.add(name)
        logger.warn('lost registration written back', { member: name, life })
      } else known.isOver = true
      this.#markChanged(name)
    } catch (error) {
      logger.warn('lost registration not written back', { member: name, error })
    }
  }

  /**
   * The row of a removed node stays for its time to live. So a registration that was seen within that time
   * cannot undo a removal in the new history.
   */
  #mayServe({ node: { name, life, status, ttlSeconds }, cluster, atMs }: KnownRegistration): boolean {
    const { self, clusterId, hasEnded, clock } = this.#deps
    if (name === self() || cluster !== clusterId()) return false
    return status !== 'left' && !hasEnded(name, life) && clock.monotonic() - atMs < ttlSeconds * 1000
  }

  /** @param until  ends the gap of a registration that needed a recheck */
  #replace(name: string, known: KnownRegistration | undefined, until: Position): void {
    const gap = this.#gaps.get(name)
    if (gap && this.#known.get(name)?.needsRecheck) gap.until = until
    if (known) this.#known.set(name, known)
    else this.#known.delete(name)
    this.#markChanged(name)
  }

  #markChanged(name: string): void {
    for (const changed of this.#changedDuringReads) changed.add(name)
  }

  #source(stamp: Stamp): Source {
    return { stamp, cluster: this.#deps.clusterId(), atMs: this.#deps.clock.monotonic() }
  }
}

/** Generations of two histories have no order: a new registration often has a lower one than a lost one. */
function isBehind(row: RegisteredNode | undefined, known: RegisteredNode): boolean {
  return !row || (row.life !== known.life && row.lastSeenAt < known.lastSeenAt)
}

function nodeOf(row: Row, position: Position): RegisteredNode {
  return {
    name: String(row.name),
    address: String(row.cluster_listening_address),
    version: String(row.version),
    ttlSeconds: Number(row.ttl_on_failure),
    refusesAfterMs: row.refuses_after_ms ? Number(row.refuses_after_ms) : null,
    status: row.status as RegisteredNode['status'],
    forced: Boolean(row.forced_at),
    // A registration event contains no `life` yet, see `isJoin`.
    life: Number(row.life ?? position),
    applied: null,
    lastSeenAt: new Date(row.last_seen as string).getTime(),
    silentMs: 0,
    expired: false,
  }
}
