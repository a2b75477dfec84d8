// A fake datastore, event log and log follower for catalog tests, which decide when each read returns and how
// old its result is.

import { systemClock } from '../../../src/base/clock.ts'
import type { Row } from '../../../src/base/json.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../src/base/random.ts'
import type { Position, Stamp, Stamped } from '../../../src/base/stamp.ts'
import { AgentCatalog } from '../../../src/catalog/agent-catalog.ts'
import type { LogFollower } from '../../../src/catalog/applied-history.ts'
import { byCreation, idOf } from '../../../src/catalog/apply.ts'
import type { CatalogCopy } from '../../../src/catalog/catalog-copy.ts'
import { cacheKey, keyOfRow } from '../../../src/catalog/keys.ts'
import { isProjected } from '../../../src/catalog/projected-tables.ts'
import { NoReplica } from '../../../src/datastore/rows/errors.ts'
import type { KeyPage, ReadSource, StampedReader, TakeRows } from '../../../src/datastore/rows/store.ts'
import type { LogEvent, Operation } from '../../../src/event-log/event.ts'
import { commonFields, defineEntity, type Lookup, type Table } from '../../../src/model/tables/define.ts'
import { noKeys } from '../../support/permissive-options.ts'

// These tables have only the columns that the tests use, and every kind of lookup.
export const route = defineEntity({
  name: 'routes',
  fields: { ...commonFields, name: { type: 'string' } },
  lookups: [],
  whole: true,
})

export const consumer = defineEntity({
  name: 'consumers',
  fields: { ...commonFields, username: { type: 'string' } },
  lookups: [{ prefix: 'consumers', by: ['id'] }],
})

export const plugin = defineEntity({
  name: 'plugins',
  fields: {
    ...commonFields,
    name: { type: 'string' },
    route_id: { type: 'id', references: 'routes' },
    consumer_id: { type: 'id', references: 'consumers' },
  },
  lookups: [
    { prefix: 'plugins', by: ['route_id', 'consumer_id'], many: true, everywhere: true },
    { prefix: 'consumer_plugins', by: ['consumer_id'], many: true },
  ],
})

export const credential = defineEntity({
  name: 'keyauth_credentials',
  fields: { ...commonFields, key: { type: 'string' }, consumer_id: { type: 'id' } },
  lookups: [{ prefix: 'keyauth_credentials', by: ['key'] }],
})

export const byKey = credential.lookups[0]
export const byId = consumer.lookups[0]
export const byRoute = plugin.lookups[0]
export const entities: readonly Table[] = [route, consumer, plugin, credential]

/** One change of a transaction: `row` of null deletes. */
export interface Write {
  readonly entity: Table
  readonly id: string
  readonly row: Row | null
  readonly schema?: number
}

/** A read that was sent and has not returned yet. */
export interface PendingRead {
  readonly source: ReadSource
  readonly key: string
  /** The head of the log when the read was sent. A primary never returns an older state. */
  readonly sent: Position
  /** Returns the datastore's content at that position, by default the newest. */
  answer(position?: Position): Promise<void>
  fail(error: unknown): Promise<void>
}

type Tables = ReadonlyMap<string, Row>

/** Waits until all callbacks of resolved promises have run. */
export function settle(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}

/** A datastore whose every state is kept, by position. */
export class Datastore implements StampedReader {
  /** The state at each position. All events of a transaction share its final state. */
  #states: Tables[] = [new Map()]
  #events: LogEvent[] = [eventOf(0, 0, 'genesis', { entity: 'log', operation: 'genesis' })]
  #history = 'first'
  readonly questions: PendingRead[] = []
  /** When set, every read returns at once, or fails with what this returns. */
  answers: (() => Error | undefined) | undefined = () => undefined
  scanFails: Error | undefined
  /** Wrong rows that the replica returns for a key, to simulate corruption. */
  readonly lies = new Map<string, readonly Row[]>()
  /** True if the datastore is known to be unreachable. */
  isUnreachable = false
  /** Whether a replica responds while the primary is unreachable. */
  hasReplica = false

  get head(): Stamp {
    return this.stampAt(this.#events.length - 1)
  }

  stampAt(position: Position): Stamp {
    return { position, digest: this.#events[position]?.digest ?? '' }
  }

  commit(...writes: readonly Write[]): Position {
    const first = this.#events.length
    const after = new Map(this.#states.at(-1))
    writes.forEach(({ entity, id, row, schema = 1 }, n) => {
      const name = `${entity.name}/${id}`
      const old = after.get(name) ?? null
      if (row) after.set(name, row)
      else after.delete(name)
      const operation: Operation = row === null ? 'delete' : old ? 'update' : 'create'
      const change = { entity: entity.name, operation, old, new: row, actor: null, at: 0, schema }
      this.#events.push(eventOf(first + n, first, this.#history, change))
    })
    // Readers see whole transactions only.
    for (let n = 0; n < writes.length; n++) this.#states.push(after)
    return this.#events.length - 1
  }

  /** Starts another history, as a restore does: the log continues differently after `position`. */
  rewind(position: Position, history: string): void {
    this.#events.length = position + 1
    this.#states.length = position + 1
    this.#history = history
  }

  /** Simulates an event that is lost without being noticed. */
  hide(position: Position): void {
    const event = this.#events[position] as LogEvent
    const change = { ...JSON.parse(event.body), entity: 'unheard of' }
    this.#events[position] = { ...event, body: JSON.stringify(change) }
  }

  /** The transaction that begins at `position`. */
  transaction(position: Position): readonly LogEvent[] {
    return this.#events.filter(({ first }) => first === position)
  }

  rowsAt(position: Position, entity: Table): readonly Row[] {
    const rows = [...(this.#states[position] ?? [])].filter(([name]) => name.startsWith(`${entity.name}/`))
    return rows.map(([, row]) => row).sort(byCreation)
  }

  /** The rows that every thread must have. */
  projectedAt(position: Position, entity: Table): readonly Row[] {
    return this.rowsAt(position, entity).filter((row) => isProjected(entity, row))
  }

  /** The expected result of a lookup at a position: a row or null, or a list. */
  truthAt(position: Position, entity: Table, lookup: Lookup, values: readonly (string | null)[]) {
    const rows = this.#matching(position, entity, lookup, values)
    return lookup.many ? rows : (rows[0] ?? null)
  }

  find(
    entity: Table,
    lookup: Lookup,
    keys: readonly (readonly (string | null)[])[],
    source: ReadSource,
  ): Promise<Stamped<readonly Row[]>> {
    const key = keys.map((values) => cacheKey(lookup, values)).join()
    if (source === 'replica-only' && !this.hasReplica) return Promise.reject(new NoReplica())
    const lie = source === 'replica' ? this.lies.get(key) : undefined
    const read = (position: Position) =>
      lie ??
      [...new Set(keys.flatMap((values) => this.#matching(position, entity, lookup, values)))].sort(
        byCreation,
      )
    return this.#ask(source, key, read)
  }

  /** Hands out one row at a time. */
  async scan(scanned: readonly Table[], take: TakeRows): Promise<Stamped<number>> {
    await settle()
    if (this.scanFails) throw this.scanFails
    const { head } = this
    const rows = scanned.flatMap((entity) =>
      structuredClone(this.projectedAt(head.position, entity)).map((row) => [entity, row] as const),
    )
    for (const [entity, row] of rows) take(entity, [row])
    return { value: rows.length, stamp: head }
  }

  page(entity: Table, { columns, after, size }: KeyPage): Promise<Stamped<readonly Row[]>> {
    const isAfter = (row: Row) => after === null || idOf(row) > after
    const imageOf = (row: Row) =>
      columns ? Object.fromEntries(columns.map((column) => [column, row[column] ?? null])) : row
    const read = (position: Position) =>
      this.rowsAt(position, entity)
        .filter(isAfter)
        .sort((a, b) => (idOf(a) < idOf(b) ? -1 : 1))
        .slice(0, size)
        .map(imageOf)
    return this.#ask('primary', `page of ${entity.name} after ${after}`, read)
  }

  #ask(
    source: ReadSource,
    key: string,
    read: (position: Position) => readonly Row[],
  ): Promise<Stamped<readonly Row[]>> {
    const { promise, resolve, reject } = Promise.withResolvers<Stamped<readonly Row[]>>()
    const question: PendingRead = {
      source,
      key,
      sent: this.head.position,
      answer: (position = this.head.position) => {
        resolve({ value: structuredClone(read(position)), stamp: this.stampAt(position) })
        return settle()
      },
      fail: (error) => {
        reject(error)
        return settle()
      },
    }
    if (this.answers) {
      const error = this.answers()
      void (error ? question.fail(error) : question.answer())
    } else {
      this.questions.push(question)
    }
    return promise
  }

  #matching(position: Position, entity: Table, lookup: Lookup, values: readonly (string | null)[]) {
    const key = cacheKey(lookup, values)
    const isWithout = (row: Row) => lookup.by.every((column) => (row[column] ?? null) === null)
    return this.rowsAt(position, entity).filter(
      (row) => keyOfRow(lookup, row) === key || (lookup.everywhere === true && isWithout(row)),
    )
  }
}

/** A fake log follower, which applies events on demand, or when a caller waits for a position. */
export class Follower implements LogFollower {
  readonly #datastore: Datastore
  readonly #waiters: { position: Position; resolve: () => void }[] = []
  catalog!: AgentCatalog
  applied: Stamp = { position: -1, digest: '' }
  /** Whether `reach` applies what is missing, as a pull would. */
  pulls = true
  readonly resets: string[] = []
  readonly observed: [Stamp, Stamp][] = []
  #loads = Promise.resolve()

  constructor(datastore: Datastore) {
    this.#datastore = datastore
  }

  /**
   * Runs loads one after the other. A load fails if another history is detected meanwhile, in which case the
   * next load is already requested.
   */
  load(reason: string): Promise<void> {
    const load = this.#loads.then(async () => this.#advance(await this.catalog.load(reason)))
    this.#loads = load.catch(() => undefined)
    return load
  }

  async loadFromCopy(): Promise<void> {
    this.#advance(await this.catalog.loadFromCopy())
  }

  /** Resolves once no load is pending. */
  async loaded(): Promise<void> {
    for (let seen: unknown; seen !== this.#loads; ) {
      seen = this.#loads
      await this.#loads
    }
  }

  /** Applies at most `count` transactions. */
  apply(count = Number.POSITIVE_INFINITY): void {
    for (let n = 0; n < count && this.applied.position < this.#datastore.head.position; n++) {
      const events = this.#datastore.transaction(this.applied.position + 1)
      const last = events.at(-1) as LogEvent
      this.catalog.apply(events)
      this.#advance({ position: last.position, digest: last.digest })
    }
  }

  async waitForPosition(position: Position): Promise<void> {
    if (this.applied.position >= position) return
    const waiter = Promise.withResolvers<void>()
    this.#waiters.push({ position, resolve: waiter.resolve })
    if (this.pulls) setImmediate(() => this.apply())
    await waiter.promise
  }

  checkHead(sent: Stamp, answered: Stamp): void {
    this.observed.push([sent, answered])
  }

  reset(reason: string): void {
    this.resets.push(reason)
    this.load(reason).catch(() => undefined)
  }

  #advance(stamp: Stamp): void {
    this.applied = stamp
    for (const waiter of this.#waiters) if (waiter.position <= stamp.position) waiter.resolve()
  }
}

export interface World {
  readonly datastore: Datastore
  readonly follower: Follower
  readonly catalog: AgentCatalog
}

/** An agent that has not loaded yet. */
export function makeWorld({
  maxBytes = 1_000_000,
  lookupMs = 5000,
  clock = systemClock,
  logger = silentLogger,
  filterKeysMax = 0,
  pageRows = 2,
  partRows = 2,
  projected = [route] as readonly Table[],
  copy = undefined as CatalogCopy | undefined,
  datastore = new Datastore(),
} = {}): World {
  const follower = new Follower(datastore)
  const catalog = new AgentCatalog({
    entities,
    projected,
    keyring: noKeys(),
    store: datastore,
    follower: follower,
    isUnreachable: () => datastore.isUnreachable,
    clock,
    logger,
    filter: filterKeysMax ? { keysMax: filterKeysMax, pageRows, random: systemRandom } : undefined,
    copy,
    maxBytes,
    lookupMs,
    chunkRows: partRows,
  })
  follower.catalog = catalog
  return { datastore, follower, catalog }
}

/** Returns a row whose id and creation time are derived from a small number, with the fields of `more`. */
export function rowOf(n: number, more: Row): Row {
  return { id: uuid(n), created_at: 1_700_000_000_000 + (n % 3) * 1000, ...more }
}

export function uuid(n: number): string {
  return `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`
}

export function create(entity: Table, row: Row): Write {
  return { entity, id: idOf(row), row }
}

export function remove(entity: Table, row: Row): Write {
  return { entity, id: idOf(row), row: null }
}

function eventOf(position: Position, first: Position, history: string, change: object): LogEvent {
  return { position, first, digest: `${history} ${position}`, body: JSON.stringify(change) }
}
