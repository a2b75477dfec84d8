// Simulated implementations of the datastore interfaces that an agent (a node's main thread) needs. They
// match the Postgres ones statement for statement.

import { isDeepStrictEqual } from 'node:util'
import { codeOf } from '../../src/base/errors.ts'
import type { Row } from '../../src/base/json.ts'
import type { Keyring } from '../../src/base/keyring.ts'
import type { Stamp, Stamped } from '../../src/base/stamp.ts'
import { cacheKey } from '../../src/catalog/keys.ts'
import type {
  Announcement,
  HeartbeatResult,
  NodeIdentity,
  RegisteredNode,
  RegistrationState,
  Registry,
  SeenRegistration,
} from '../../src/cluster/membership/registry.ts'
import { DatastoreUnusable } from '../../src/datastore/postgres/errors.ts'
import { asWriteOutage } from '../../src/datastore/postgres/gate.ts'
import { requireKey } from '../../src/datastore/postgres/sealing.ts'
import { writeEach } from '../../src/datastore/rows/row-changes.ts'
import type {
  Filter,
  FoundRows,
  KeyPage,
  ReadSource,
  RelatedRows,
  Relation,
  RowChange,
  RowReader,
  Store,
  StoreTransaction,
  TakeRows,
  WriteOptions,
  WriteResult,
  WrittenRow,
} from '../../src/datastore/rows/store.ts'
import { type LogPage, type LogRequest, toLoggedChange } from '../../src/event-log/event-pages.ts'
import { type Lookup, preloadFilter, type Table } from '../../src/model/tables/define.ts'
import type { MeshDatastore } from '../../src/node/agent/agent-datastore.ts'
import type { Committed, Datastore, NodeRow, State } from './datastore.ts'
import type { Session, SessionWatcher, Statement } from './session.ts'
import { SimulatedSharedCommits } from './shared-commits.ts'
import { Changes, rowsOf, type Tables } from './tables.ts'

export function simulatedMeshDatastore(session: Session, watcher = session.watcher): MeshDatastore {
  return {
    log: {
      head: () => session.ask(({ head }) => stampOf(head)),
      read: (applied) =>
        session.ask((datastore) => {
          watcher.pulls()
          return datastore.read(applied)
        }),
      hasBoth: (one, other) => session.ask((datastore) => datastore.has(one) && datastore.has(other)),
      requestCheck: async (table) =>
        void (await session.ask((datastore) => datastore.requestCheck(table), 'commit')),
      prune: ({ keepEvents }) => session.ask((datastore) => datastore.prune(keepEvents), 'commit'),
    },
    eventPages: {
      read: (request) => session.ask((datastore) => pageOfLog(datastore, request, session.keyring)),
    },
    subscribe: session.subscribe,
    store: new SimulatedStore(session, watcher),
    registry: new SimulatedRegistry(session, watcher),
    keyring: session.keyring,
    gate: session.gate,
  }
}

/** The key that is reported to a watcher when a node reads the list of a table's keys. */
export function keysOf(table: string): string {
  return `keys of ${table}`
}

/** The key that is reported to a watcher when a whole table was read for the local copy. */
export function copyOf(table: string): string {
  return `copy of ${table}`
}

type PageWatcher = (entity: Table, request: KeyPage, rows: number, state: State) => void

/** A table counts as copied after its last page, and as of its first. */
export function watchPages(watcher: SessionWatcher): PageWatcher {
  const firstStates = new Map<string, State>()
  return ({ name }, { columns, after, size }, rows, state) => {
    if (columns) return watcher.read(keysOf(name), state)
    if (after === null) firstStates.set(name, state)
    if (rows < size) watcher.read(copyOf(name), firstStates.get(name) as State)
  }
}

function pageOfLog(
  { events, head }: Datastore,
  { after, size, operation }: LogRequest,
  keyring: Keyring,
): LogPage {
  const searched = events.filter(({ position }) => position > after && position <= after + size)
  return {
    events: searched
      .map((event) => toLoggedChange(event, keyring))
      .filter((event) => !operation || event.operation === operation),
    until: searched.at(-1)?.position ?? after,
    digest: events.find(({ position }) => position === after)?.digest ?? null,
    firstKept: events[0]?.position ?? 0,
    head: stampOf(head),
  }
}

function stampOf({ position, digest }: Stamp): Stamp {
  return { position, digest }
}

abstract class SimulatedReader implements RowReader {
  protected abstract look<T>(look: (tables: Tables) => T): Promise<T>

  read(entity: Table, where: Filter): Promise<Row | null> {
    return this.look((tables) => rowsOf(tables, entity.name, where)[0] ?? null)
  }

  async list(entity: Table, where: Filter): Promise<{ rows: Row[]; total: number }> {
    const rows = await this.look((tables) => rowsOf(tables, entity.name, where))
    return { rows, total: rows.length }
  }

  listById(): Promise<never> {
    return Promise.reject(new Error('nobody lists by id in a simulation'))
  }

  countUpTo(): Promise<never> {
    return Promise.reject(new Error('nobody lists by id in a simulation'))
  }

  count(...entities: readonly Table[]): Promise<number> {
    return this.look((tables) => entities.flatMap(({ name }) => rowsOf(tables, name)).length)
  }

  async distinct(entity: Table, column: string): Promise<string[]> {
    const { rows } = await this.list(entity, {})
    return [...new Set(rows.map((row) => String(row[column])))].sort()
  }
}

export class SimulatedStore extends SimulatedReader implements Store {
  readonly shared: SimulatedSharedCommits
  readonly #session: Session
  readonly #watcher: SessionWatcher
  readonly #watchPage: PageWatcher

  constructor(session: Session, watcher = session.watcher) {
    super()
    this.shared = new SimulatedSharedCommits(session)
    this.#watchPage = watchPages(watcher)
    this.#session = session
    this.#watcher = watcher
  }

  find(
    entity: Table,
    lookup: Lookup,
    keys: readonly (readonly (string | null)[])[],
    source: ReadSource,
    relations: readonly Relation[] = [],
  ): Promise<FoundRows> {
    const read = (datastore: Datastore) => {
      const state = source === 'primary' ? datastore.head : datastore.replica()
      // The gate of a replica does not look at keys.
      requireKey(this.#session.keyring, state.sealing.activation.key_id)
      for (const values of keys) this.#watcher.read(cacheKey(lookup, values), state)
      const tables = datastore.tablesAt(state)
      const value = rowsUnder(tables, entity, lookup, keys)
      const related = follow(tables, value, relations)
      for (const one of related) this.#watcher.read(cacheKey(one.lookup, [one.key]), state)
      return { value, stamp: stampOf(state), related }
    }
    return source === 'primary' ? this.#session.ask(read) : this.#session.askReplica(read)
  }

  /** Reads one snapshot in two steps, so that other events can happen in between. */
  async scan(entities: readonly Table[], take: TakeRows): Promise<Stamped<number>> {
    const state = await this.#session.ask((datastore) => {
      const { head } = datastore
      for (const { name } of entities) this.#watcher.read(name, head)
      return { ...head, tables: datastore.tablesAt(head) }
    })
    let count = 0
    for (const entity of entities) {
      const rows = rowsOf(state.tables, entity.name, preloadFilter(entity))
      const half = Math.ceil(rows.length / 2)
      take(entity, rows.slice(0, half))
      take(entity, await this.#session.ask(() => rows.slice(half)))
      count += rows.length
    }
    return { value: count, stamp: stampOf(state) }
  }

  page(entity: Table, request: KeyPage): Promise<Stamped<Row[]>> {
    const { after, size } = request
    return this.#session.ask((datastore) => {
      const { head } = datastore
      const rows = rowsOf(datastore.tablesAt(head), entity.name).filter(
        ({ id }) => after === null || String(id) > after,
      )
      const page = rows.sort((a, b) => (String(a.id) < String(b.id) ? -1 : 1)).slice(0, size)
      this.#watchPage(entity, request, page.length, head)
      return { value: page, stamp: stampOf(head) }
    })
  }

  write(
    actor: string | null,
    work: (transaction: StoreTransaction) => Promise<unknown>,
    { beforeCommit, subjects }: WriteOptions = {},
  ): Promise<WriteResult> {
    return this.#session.transaction(async (execute) => {
      const transaction = new SimulatedTransaction(this.#session.server.datastore, execute)
      await work(transaction).catch((error) => {
        // Violated constraints are reported with the commit, like all of a write.
        if (error !== transaction.failure) throw error
      })
      if (transaction.failure === undefined) beforeCommit?.(transaction.written)
      const hasChanges = transaction.failure === undefined && transaction.written.length > 0
      return { hasChanges, finish: () => transaction.commit(actor) }
    }, subjects)
  }

  protected look<T>(look: (tables: Tables) => T): Promise<T> {
    return this.#session.ask((datastore) => look(datastore.tablesAt(datastore.head)))
  }
}

/** Returns null if the row is no longer the one that was locked. */
type Write = (changes: Changes) => WrittenRow | null

/** Writes travel with the commit. Until then, they are repeated on the newest tables for each statement. */
class SimulatedTransaction extends SimulatedReader implements StoreTransaction {
  readonly #datastore: Datastore
  readonly #execute: Statement
  readonly #writes: Write[] = []
  readonly written: WrittenRow[] = []
  /** The error of the first violated constraint. */
  failure: unknown

  constructor(datastore: Datastore, execute: Statement) {
    super()
    this.#datastore = datastore
    this.#execute = execute
  }

  async insert(entity: Table, given: Row): Promise<Row> {
    await this.#execute(null, () => undefined)
    const made = {
      id: this.#datastore.uuid(),
      created_at: Math.floor(this.#datastore.now() / 1000) * 1000,
    }
    return this.#write(entity, 'create', (changes) => changes.insert(entity, given, made)) as Row
  }

  async insertMany(entity: Table, rows: readonly Row[]): Promise<readonly Row[]> {
    const inserted: Row[] = []
    for (const row of rows) inserted.push(await this.insert(entity, row))
    return inserted
  }

  async update(entity: Table, where: Filter, revise: (current: Row) => Row): Promise<Row | null> {
    const current = await this.#lock(entity, where)
    if (!current) return null
    const next = revise(current)
    return this.#write(entity, 'update', (changes) => {
      const locked = findLocked(changes, entity, current)
      return locked && changes.update(entity, locked, next)
    })
  }

  async remove(entity: Table, where: Filter, agree?: (current: Row) => void): Promise<Row | null> {
    const current = await this.#lock(entity, where)
    if (!current) return null
    agree?.(current)
    return this.#write(entity, 'delete', (changes) => {
      const locked = findLocked(changes, entity, current)
      if (locked) changes.remove(entity.name, locked)
      return locked
    })
  }

  take(entity: Table, where: Filter): Promise<Row | null> {
    return this.remove(entity, where)
  }

  writeAll(changes: readonly RowChange[]): Promise<void> {
    return writeEach(this, changes)
  }

  commit(actor: string | null): WriteResult {
    if (this.failure !== undefined) throw this.failure
    const { written } = this.#repeat()
    // A cascade, or a change by hand, ignores the locks here. Postgres would have let it go first.
    const isCurrent = written.every((row) => row !== null)
    const { stamp, nodes, events }: Committed = this.#datastore.commit(actor, (changes) => {
      if (isCurrent) for (const write of this.#writes) write(changes)
    })
    return { rows: isCurrent ? written : [], stamp: stampOf(stamp), nodes, events }
  }

  protected look<T>(look: (tables: Tables) => T): Promise<T> {
    return this.#execute(null, () => look(this.#repeat().changes.tables))
  }

  /** Locks the whole table. */
  #lock(entity: Table, where: Filter): Promise<Row | undefined> {
    return this.#execute(`rows ${entity.name}`, () => this.#repeat().changes.rows(entity.name, where)[0])
  }

  #write(
    entity: Table,
    operation: WrittenRow['operation'],
    change: (changes: Changes) => Row | null,
  ): Row | null {
    const write: Write = (changes) => {
      const row = change(changes)
      return row && { entity: entity.name, operation, row }
    }
    try {
      const written = write(this.#repeat().changes)
      if (!written) return null
      this.#writes.push(write)
      this.written.push(written)
      return written.row
    } catch (error) {
      this.failure ??= error
      throw this.failure
    }
  }

  #repeat(): { changes: Changes; written: (WrittenRow | null)[] } {
    const changes = new Changes(this.#datastore.head.tables)
    return { changes, written: this.#writes.map((write) => write(changes)) }
  }
}

function findLocked(changes: Changes, entity: Table, locked: Row): Row | null {
  const [row] = changes.rows(entity.name, { id: locked.id as string })
  return row && isDeepStrictEqual(row, locked) ? row : null
}

/** Returns the rows that match any of these keys, including those that belong to every list of the lookup. */
function follow(tables: Tables, from: readonly Row[], relations: readonly Relation[]): RelatedRows[] {
  return relations.flatMap(({ column, entity, lookup, next }) =>
    from.flatMap(({ [column]: key }) => {
      if (typeof key !== 'string') return []
      const rows = rowsUnder(tables, entity, lookup, [[key]])
      return [{ entity, lookup, key, rows }, ...follow(tables, rows, next)]
    }),
  )
}

function rowsUnder(
  tables: Tables,
  entity: Table,
  lookup: Lookup,
  keys: readonly (readonly (string | null)[])[],
): Row[] {
  const wanted = lookup.everywhere && keys.length > 0 ? [...keys, []] : keys
  // Most lookups have one key, which the index of its first column finds.
  const [first] = lookup.by
  const where = first !== undefined && wanted.length === 1 ? { [first]: wanted[0]?.[0] ?? null } : {}
  return rowsOf(tables, entity.name, where).filter((row) =>
    wanted.some((values) => lookup.by.every((column, i) => (row[column] ?? null) === (values[i] ?? null))),
  )
}

export class SimulatedRegistry implements Registry {
  readonly #session: Session
  readonly #watcher: SessionWatcher

  constructor(session: Session, watcher = session.watcher) {
    this.#session = session
    this.#watcher = watcher
  }

  requireWritable(): Promise<void> {
    return this.#session
      .ask(() => undefined, 'commit')
      .catch((error) => {
        if (codeOf(error) === 'outcome-unknown')
          throw new DatastoreUnusable('locked', 'Postgres takes no changes, since a commit does not end')
        throw asWriteOutage(error) ?? error
      })
  }

  register(node: NodeIdentity, replaced: number | undefined): Promise<number | undefined> {
    const watcher = this.#watcher
    const registering = this.#session.ask((datastore) => {
      const { committed, changed } = datastore.commitNodes((rows) => {
        const old = rows.get(node.name)
        if (old && old.life !== (replaced ?? null)) return []
        return [
          [node.name, { ...old, ...rowOf(datastore, node), created_at: old?.created_at ?? datastore.now() }],
        ]
      })
      if (changed === 0) return undefined
      watcher.registers('committed')
      return committed.stamp.position
    }, 'commit')
    return registering.catch((error) => {
      if (codeOf(error) === 'outcome-unknown') watcher.registers('unknown')
      throw error
    })
  }

  async rejoin(name: string, life: number, intervalMs: number): Promise<void> {
    await this.#session.ask((datastore) => {
      datastore.commitNodes((rows) => {
        const row = rows.get(name)
        if (row?.life !== life || row.status !== 'alive') return []
        if (row.rejoined_at !== null && row.rejoined_at >= datastore.now() - intervalMs) return []
        return [[name, { ...row, rejoined_at: datastore.now() }]]
      })
    }, 'commit')
  }

  restore(node: NodeIdentity, life: number): Promise<boolean> {
    return this.#session.ask((datastore) => {
      const { changed } = datastore.commitNodes((rows) =>
        rows.has(node.name) ? [] : [[node.name, { ...rowOf(datastore, node), life }]],
      )
      return changed > 0
    }, 'commit')
  }

  writeBack({ node, cluster, stamp, ageMs }: SeenRegistration): Promise<boolean> {
    return this.#session.ask((datastore) => {
      const { changed } = datastore.commitNodes((rows) => {
        if (datastore.head.cluster !== cluster || datastore.has(stamp)) return []
        const old = rows.get(node.name)
        const writtenAt = old && Math.max(old.last_seen, old.forced_at ?? 0)
        const isNewer = (writtenAt ?? 0) >= Math.min(node.lastSeenAt, datastore.now() - ageMs)
        if (old?.life === node.life || isNewer) return []
        return [[node.name, { ...rowOf(datastore, node), status: node.status, life: node.life }]]
      })
      return changed > 0
    }, 'commit')
  }

  async heartbeat(name: string, life: number, applied: number): Promise<HeartbeatResult> {
    let standing: number | undefined
    const beat = await this.#session.ask<HeartbeatResult>((datastore) => {
      const row = datastore.nodes.get(name)
      standing = row?.life ?? undefined
      const isHeld = row?.life === life && row.status !== 'left'
      // A server that accepts no writes reports that before any other error.
      const refusal = this.#session.server.refusalOfWrites()
      if (refusal) throw refusal
      if (isHeld) datastore.touchNode(name, { last_seen: datastore.now(), applied })
      const holding: RegistrationState = isHeld
        ? 'held'
        : row === undefined
          ? 'gone'
          : row.life === life
            ? 'forced-out'
            : 'taken'
      return {
        head: stampOf(datastore.head),
        state: holding,
        now: datastore.now(),
        credentials: datastore.credentials(''),
        instance: `server ${datastore.failovers}`,
      }
    })
    this.#watcher.beat(life, standing)
    return beat
  }

  async leave(name: string, life: number, status: 'leaving' | 'left'): Promise<void> {
    await this.#session.ask((datastore) => {
      datastore.commitNodes((rows) => {
        const row = rows.get(name)
        if (row?.life !== life || row.status === 'left') return []
        return [[name, { ...row, status, last_seen: datastore.now() }]]
      })
    }, 'commit')
  }

  async instance(): Promise<string> {
    return `server ${this.#session.server.datastore.failovers}`
  }

  announce(name: string, life: number, { plugins }: Announcement): Promise<void> {
    return this.#session.ask((datastore) => {
      if (datastore.nodes.get(name)?.life === life) datastore.touchNode(name, { announcement: { plugins } })
    }, 'commit')
  }

  credentials(offered: string): Promise<{ id: string; secret: string }> {
    return this.#session.ask((datastore) => datastore.credentials(offered))
  }

  replaceSecret(former: string, secret: string): Promise<{ id: string; secret: string }> {
    return this.#session.ask((datastore) => datastore.replaceSecret(former, secret))
  }

  forceLeave(name: string): Promise<boolean> {
    return this.#session.ask((datastore) => forceLeave(datastore, name), 'commit')
  }

  rows(): Promise<RegisteredNode[]> {
    return this.#session.ask((datastore) =>
      [...datastore.nodes.values()]
        .map((row) => registered(datastore, row))
        .sort((a, b) => b.life - a.life || (a.name < b.name ? -1 : 1)),
    )
  }

  async removeExpired(names: readonly string[]): Promise<void> {
    if (names.length === 0) return
    await this.#session.ask((datastore) => {
      datastore.commitNodes((rows) =>
        names
          .filter((name) => {
            const row = rows.get(name)
            return row && datastore.isExpired(row)
          })
          .map((name) => [name, null]),
      )
    }, 'commit')
  }
}

/** Also simulates a manual removal with psql. Returns false if there is no such node. */
export function forceLeave(datastore: Datastore, name: string): boolean {
  const isThere = datastore.nodes.has(name)
  if (datastore.nodes.get(name)?.status === 'left') datastore.touchNode(name, { last_seen: datastore.now() })
  datastore.commitNodes((rows) => {
    const row = rows.get(name)
    return row && row.status !== 'left'
      ? [[name, { ...row, status: 'left', forced_at: datastore.now() }]]
      : []
  })
  return isThere
}

function rowOf(datastore: Datastore, node: NodeIdentity): NodeRow {
  const { name, address, ttlSeconds, version, refusesAfterMs } = node
  return {
    name,
    cluster_listening_address: address,
    status: 'alive',
    life: null,
    applied: null,
    last_seen: datastore.now(),
    ttl_on_failure: ttlSeconds,
    version,
    created_at: datastore.now(),
    refuses_after_ms: refusesAfterMs,
    forced_at: null,
    rejoined_at: null,
  }
}

function registered(datastore: Datastore, row: NodeRow): RegisteredNode {
  return {
    name: row.name,
    address: row.cluster_listening_address,
    status: row.status,
    forced: row.forced_at !== null,
    life: row.life as number,
    applied: row.applied,
    version: row.version,
    ttlSeconds: row.ttl_on_failure,
    lastSeenAt: row.last_seen,
    silentMs: datastore.now() - row.last_seen,
    expired: datastore.isExpired(row),
    refusesAfterMs: row.refuses_after_ms,
  }
}
