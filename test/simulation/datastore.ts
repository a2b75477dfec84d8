// The server side of the simulated datastore: the log, the tables, the node registrations, and the listeners.
// Every call here happens at one instant. session.ts delivers the nodes' queries, possibly late or never.

import type { Row } from '../../src/base/json.ts'
import type { Keyring } from '../../src/base/keyring.ts'
import type { Random } from '../../src/base/random.ts'
import type { Position, Stamp } from '../../src/base/stamp.ts'
import type { RegistrationRef } from '../../src/datastore/postgres/database.ts'
import type { DatastoreDefect, Inspection } from '../../src/datastore/postgres/gate.ts'
import { noSealing, type SealedColumns, Sealing } from '../../src/datastore/postgres/sealing.ts'
import { eventDigest } from '../../src/event-log/digest.ts'
import type { LogEvent, Operation } from '../../src/event-log/event.ts'
import type { Page } from '../../src/event-log/event-log.ts'
import { epochMs } from './process.ts'
import type { Scheduler } from './scheduler.ts'
import { Changes, type RowChange, type Tables } from './tables.ts'

/**
 * The datastore's content between two transactions. States of lost histories link to the state from which
 * they branched off.
 */
export interface State extends Stamp {
  /** The position of the transaction's first event. */
  readonly first: Position
  readonly at: number
  readonly tables: Tables
  readonly changes: readonly RowChange[]
  readonly actor: string | null
  readonly before: State | undefined
  /** The id of its cluster. A datastore that is created again has another one. */
  readonly cluster: string
  /** Seals the rows in events. `tables` and `changes` stay unencrypted, as a store returns them. */
  readonly sealing: Sealing
  /** The generation of each node that had not left, by name. */
  readonly registered: ReadonlyMap<string, Position>
}

/** A row of `nodes` as the migrations define it, except for `created_at`. */
export interface NodeRow {
  readonly name: string
  readonly cluster_listening_address: string
  readonly status: 'alive' | 'leaving' | 'left'
  readonly life: Position | null
  readonly applied: Position | null
  readonly last_seen: number
  readonly ttl_on_failure: number
  readonly version: string
  readonly created_at: number
  readonly refuses_after_ms: number | null
  readonly forced_at: number | null
  readonly rejoined_at: number | null
  readonly announcement?: { readonly plugins: string[] }
}

export interface Committed {
  readonly stamp: Stamp
  readonly nodes: readonly RegistrationRef[]
  readonly events?: readonly LogEvent[] | undefined
}

export interface Dump {
  readonly events: readonly LogEvent[]
  readonly history: readonly State[]
  readonly nodes: ReadonlyMap<string, NodeRow>
  readonly secret: string | undefined
}

type Condition = 'whole' | 'half-restored' | 'no-tables'

const flaws: Readonly<Record<Condition, DatastoreDefect | undefined>> = {
  whole: undefined,
  'half-restored': { kind: 'incomplete', detail: 'it lacks the triggers of the log' },
  'no-tables': { kind: 'no-tables' },
}

/** Pages are small here, so that reads need several. */
const pageEvents = 20
const transactionEventsMax = 60

export class Datastore {
  readonly #scheduler: Scheduler
  readonly #random: Random
  /** The events that have not been pruned, in order. */
  #events: LogEvent[] = []
  /** Every state that has ever existed, by its digest. */
  readonly #states = new Map<string, State>()
  /** The states of the current history, in order. */
  #history: State[] = []
  #nodes: ReadonlyMap<string, NodeRow> = new Map()
  /** The rows of `nodes` at each state of the current history, which a restored backup brings back. */
  readonly #nodesAt = new Map<State, ReadonlyMap<string, NodeRow>>()
  #secret: string | undefined
  /** Called with the first position of each commit when it becomes visible. */
  readonly listeners = new Set<(first: Position) => void>()
  /** Called with each state when it becomes visible. */
  readonly watchers = new Set<(state: State) => void>()
  /** The replica's lag, in ms. */
  replicaLagMs = 0
  /** The number of failovers. Each brings another server, which nodes recognise by its `instance`. */
  failovers = 0
  /** How far the server's clock is ahead. */
  #skewMs = 0
  #condition: Condition = 'whole'
  /** Counts the times that tables or triggers were dropped or created, or another server took over. */
  #generation = 0
  /** Returns true for the tables that a running restore has filled. */
  #isFilled: (table: string) => boolean = () => true
  #isAgreed = false
  /** True during `commitTogether`. */
  #isSharing = false
  /** The clusters that have had a route or an operator's confirmation. */
  readonly #wanted = new Set<string>()

  constructor(scheduler: Scheduler, random: Random) {
    this.#scheduler = scheduler
    this.#random = random
    this.create()
  }

  get condition(): Condition {
    return this.#condition
  }

  get fingerprint(): string {
    return `${this.#generation} ${this.head.sealing.activation.id}`
  }

  inspect(): Inspection {
    const hasTables = this.#condition !== 'no-tables'
    const { key_id: keyId } = this.head.sealing.activation
    return {
      flaw: flaws[this.#condition],
      cluster: hasTables && this.#secret !== undefined ? this.head.cluster : null,
      isWanted: this.#isAgreed || (hasTables && hasRoutes(this.tablesAt(this.head))),
      ...(hasTables && keyId !== null && { keyId }),
      fingerprint: this.fingerprint,
    }
  }

  /** Runs the migrations, which create a new cluster. */
  create(): void {
    const cluster = this.#random.uuid()
    const body = JSON.stringify({ at: this.now(), entity: 'log', operation: 'genesis', cluster })
    const genesis = { position: 0, first: 0, digest: eventDigest('', 0, body), body }
    this.#load({ events: [genesis], history: [], nodes: new Map(), secret: undefined })
    this.#enter(genesis, new Map(), [], cluster)
    this.#become('whole')
  }

  dump(): Dump {
    return {
      events: [...this.#events],
      history: [...this.#history],
      nodes: this.#nodes,
      secret: this.#secret,
    }
  }

  /** `head` stays the last state, although no statement can read it. */
  drop(): void {
    this.#isAgreed = false
    this.#become('no-tables')
  }

  /**
   * Replaces the datastore by the log of the dump and some of its tables. The triggers come with
   * `endRestore`.
   */
  beginRestore(dump: Dump, isFilled: (table: string) => boolean): void {
    this.#load(dump)
    this.#isAgreed = false
    this.#isFilled = isFilled
    this.#become('half-restored')
  }

  endRestore(): void {
    this.#become('whole')
  }

  /** As `troop migrations up`. */
  agree(): void {
    if (this.#condition === 'no-tables') this.create()
    this.#isAgreed = true
    this.#wanted.add(this.head.cluster)
  }

  /** Returns true if nodes of another cluster have ever had a reason to follow this one. */
  wasWanted(cluster: string): boolean {
    return this.#wanted.has(cluster)
  }

  /** Returns the tables as a statement finds them. */
  tablesAt({ tables }: State): Tables {
    return this.#condition === 'whole'
      ? tables
      : new Map([...tables].filter(([name]) => this.#isFilled(name)))
  }

  /** Returns the time on the server's clock. */
  now(): number {
    return Math.floor(epochMs + this.#skewMs + this.#scheduler.now)
  }

  /** Shifts the server's clock, as if it were set or its machine had been asleep. */
  setClock(byMs: number): void {
    this.#skewMs += byMs
  }

  get head(): State {
    return this.#history.at(-1) as State
  }

  /** Returns the state with this digest, in any history. */
  state(digest: string): State | undefined {
    return this.#states.get(digest)
  }

  /** Includes the states of lost histories. */
  allStates(): IteratorObject<State> {
    return this.#states.values()
  }

  /** The state of this history whose transaction ends at the position. */
  stateAt(position: Position): State | undefined {
    return this.#history.findLast((state) => state.position === position)
  }

  get events(): readonly LogEvent[] {
    return this.#events
  }

  get nodes(): ReadonlyMap<string, NodeRow> {
    return this.#nodes
  }

  credentials(offered: string): { id: string; secret: string } {
    this.#secret ??= offered
    return { id: this.head.cluster, secret: this.#secret }
  }

  replaceSecret(former: string, secret: string): { id: string; secret: string } {
    if (this.#secret === former) this.#secret = secret
    return this.credentials(secret)
  }

  /** Returns the state that a replica shows now. */
  replica(): State {
    const asOf = this.#scheduler.now - this.replicaLagMs
    return this.#history.findLast(({ at }) => at <= asOf) ?? (this.#history[0] as State)
  }

  /**
   * Assigns positions and digests, notifies listeners, and determines the nodes that must acknowledge. All of
   * this happens at one instant, as under the log's lock.
   */
  commit(actor: string | null, work: (changes: Changes) => void): Committed {
    if (this.#condition !== 'whole') return this.#unlogged()
    const changes = new Changes(this.head.tables)
    work(changes)
    return this.#append(changes.list, actor, changes.tables)
  }

  requestCheck(table: string): Committed {
    if (this.#condition !== 'whole') return this.#unlogged()
    return this.#append([{ entity: 'log', old: null, new: { table } }], 'cluster', this.head.tables)
  }

  /** The calls of `commit` within `work` share one notification. */
  commitTogether<T>(work: () => T): Committed & { readonly value: T } {
    const first = this.head.position + 1
    this.#isSharing = true
    const value = work()
    this.#isSharing = false
    const events = this.#events.filter(({ position }) => position >= first)
    if (events.length > 0) for (const tell of this.listeners) tell(first)
    const { position, digest } = this.head
    return { value, stamp: { position, digest }, nodes: this.#recipients(), events }
  }

  /**
   * A transaction on `nodes`. `change` returns the new row, null to delete it, or undefined to leave it
   * unchanged.
   */
  commitNodes(
    change: (rows: ReadonlyMap<string, NodeRow>) => readonly (readonly [string, NodeRow | null])[],
  ): {
    readonly committed: Committed
    readonly changed: number
  } {
    const changed = change(this.#nodes)
    if (this.#condition !== 'whole') return { committed: this.#unlogged(), changed: changed.length }
    const list: RowChange[] = []
    const rows = new Map(this.#nodes)
    const position = this.head.position
    for (const [name, next] of changed) {
      const old = rows.get(name) ?? null
      list.push({ entity: 'nodes', old: imageOf(old), new: imageOf(next) })
      // A registration's generation (`life`) is only known when it commits.
      if (next) rows.set(name, { ...next, life: next.life ?? position + list.length })
      else rows.delete(name)
    }
    this.#nodes = rows
    return { committed: this.#append(list, 'cluster', this.head.tables), changed: changed.length }
  }

  /** As `activateKey`, whose only event is a reset. */
  activate(keyring: Keyring, keyId: string | null, columns: SealedColumns): Committed {
    const sealing = new Sealing(keyring, { id: this.head.position + 1, key_id: keyId, columns })
    const reset = { entity: 'log', old: { key: this.head.sealing.activation.key_id }, new: { key: keyId } }
    return this.#append([reset], 'keyring', this.head.tables, sealing)
  }

  /** Writes columns without logging an event. */
  touchNode(name: string, change: Partial<NodeRow>): void {
    const row = this.#nodes.get(name)
    if (row) this.#nodes = new Map(this.#nodes).set(name, { ...row, ...change })
  }

  isExpired({ last_seen, ttl_on_failure }: NodeRow): boolean {
    return last_seen < this.now() - ttl_on_failure * 1000
  }

  /** Returns the events after `applied`, as postgres-event-log.ts does. */
  read(applied: Stamp): Page {
    const oldest = (this.#events[0] as LogEvent).position
    const here = this.#events[applied.position - oldest]
    if (applied.position < oldest) return { kind: 'jump', reason: 'pruned' }
    if (!here || here.digest !== applied.digest) return { kind: 'other-history' }
    const rest = this.#events.slice(applied.position - oldest + 1)
    const page: LogEvent[] = []
    for (const event of rest) {
      const isNew = event.first === event.position
      if (isNew && page.length >= pageEvents) break
      page.push(event)
    }
    const transaction = page.filter(({ first }) => first === page[0]?.first)
    if (transaction.length > transactionEventsMax) return { kind: 'jump', reason: 'too-big' }
    const whole = page.length > pageEvents && transaction.length < page.length ? cutAt(page) : page
    return { kind: 'events', events: whole, more: whole.length < rest.length }
  }

  /** Returns true if this event is in the current history and has not been pruned. */
  has({ position, digest }: Stamp): boolean {
    const [oldest] = this.#events as [LogEvent]
    return this.#events[position - oldest.position]?.digest === digest
  }

  /** Deletes the oldest transactions down to `keepEvents`, but none that a node may need. */
  prune(keepEvents: number): number {
    const needed = [...this.#nodes.values()]
      .filter((row) => row.status !== 'left' && !this.isExpired(row))
      .map(({ applied }) => applied ?? 0)
    return this.cutOff(Math.min(this.head.position - keepEvents + 1, ...needed))
  }

  /** Deletes the events before `position`, even if a node needs them. */
  cutOff(position: Position): number {
    const first = Math.min(position, this.head.first)
    const before = this.#events.length
    this.#events = this.#events.filter((event) => event.first >= first)
    return before - this.#events.length
  }

  /** Simulates a failover to a server that lacks everything after `position`. */
  loseTail(position: Position): void {
    // The oldest remaining transaction always survives, since a log is never empty.
    const { first: oldest } = this.#events[0] as LogEvent
    const lost = this.#history.findIndex((state) => state.position > position && state.first > oldest)
    if (lost < 0) return
    this.#generation++
    this.failovers++
    this.#history = this.#history.slice(0, lost)
    this.#events = this.#events.filter(({ position: at }) => at <= this.head.position)
    this.#nodes = this.#nodesAt.get(this.head) ?? new Map()
  }

  uuid(): string {
    return this.#random.uuid()
  }

  #load({ events, history, nodes, secret }: Dump): void {
    this.#events = [...events]
    this.#history = [...history]
    this.#nodes = nodes
    this.#secret = secret
  }

  #become(condition: Condition): void {
    this.#condition = condition
    this.#generation++
  }

  /**
   * Without triggers, a write leaves no event. Its rows are not kept here, since the oracle fails at its
   * commit.
   */
  #unlogged(): Committed {
    return { stamp: this.head, nodes: [] }
  }

  #append(
    list: readonly RowChange[],
    actor: string | null,
    tables: Tables,
    sealing = this.head.sealing,
  ): Committed {
    const nodes = this.#recipients()
    if (list.length === 0) return { stamp: this.head, nodes }
    const first = this.head.position + 1
    let { digest } = this.head
    for (const change of list) {
      const position = (this.#events.at(-1) as LogEvent).position + 1
      const [old, next] = [change.old, change.new].map((row) => row && sealing.seal(change.entity, row))
      const operation = operationOf(change)
      // Formats the event as Postgres does, as far as any reader depends on that.
      const rest = JSON.stringify({ ...change, old, new: next, operation, actor, schema: 1 })
      const body = `{"at": ${this.now()}, ${rest.slice(1)}`
      digest = eventDigest(digest, position, body)
      this.#events.push({ position, first, digest, body })
    }
    const state = this.#enter(
      this.#events.at(-1) as LogEvent,
      tables,
      list,
      this.head.cluster,
      sealing,
      actor,
    )
    for (const tell of this.watchers) tell(state)
    if (!this.#isSharing) for (const tell of this.listeners) tell(first)
    // A commit returns only small transactions. The bound is low, so that cascades are read from the log.
    const events = list.length <= 2 ? this.#events.slice(-list.length) : undefined
    return { stamp: { position: state.position, digest: state.digest }, nodes, events }
  }

  #enter(
    { position, first, digest }: LogEvent,
    tables: Tables,
    changes: readonly RowChange[],
    cluster: string,
    sealing = noSealing,
    actor: string | null = null,
  ): State {
    const before = this.#history.at(-1)
    const rows = [...this.#nodes.values()].filter(({ life, status }) => life !== null && status !== 'left')
    const registered = new Map(rows.map(({ name, life }) => [name, life as Position]))
    const state: State = {
      position,
      first,
      digest,
      at: this.#scheduler.now,
      tables,
      changes,
      actor,
      before,
      registered,
      sealing,
      cluster,
    }
    if (hasRoutes(tables)) this.#wanted.add(cluster)
    this.#states.set(digest, state)
    this.#history.push(state)
    this.#nodesAt.set(state, this.#nodes)
    return state
  }

  #recipients(): RegistrationRef[] {
    const now = this.now()
    return [...this.#nodes.values()].flatMap<RegistrationRef>((row) => {
      const { name, life, status, refuses_after_ms: bound, forced_at: forcedAt } = row
      if (life === null) return []
      if (status !== 'left') return [{ name, life, lapsesMs: null, expired: this.isExpired(row) }]
      if (forcedAt === null || bound === null || forcedAt < now - bound) return []
      return [{ name, life, lapsesMs: Math.max(0, bound - (now - forcedAt)), expired: false }]
    })
  }
}

export function hasRoutes(tables: Tables): boolean {
  return ['apis', 'gateway_routes'].some((name) => tables.get(name)?.size)
}

function operationOf({ entity, old, new: row }: RowChange): Operation {
  if (entity === 'log') return row?.table ? 'check' : 'reset'
  if (old === null) return 'create'
  return row === null ? 'delete' : 'update'
}

/** A page that ends where its last complete transaction does. */
function cutAt(page: readonly LogEvent[]): readonly LogEvent[] {
  const last = (page.at(-1) as LogEvent).first
  return page.filter(({ first }) => first !== last)
}

function imageOf(row: NodeRow | null): Row | null {
  return row && { ...row }
}
