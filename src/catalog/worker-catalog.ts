// One worker's catalog of configuration rows: its own cache entries (L1) and projections (structures such as
// the router that are built from preloaded tables). The agent (the main thread) sends every change, and the
// worker applies all of them before it returns anything.

import type { Clock } from '../base/clock.ts'
import { TroopError } from '../base/errors.ts'
import { yieldToEventLoop } from '../base/event-loop.ts'
import { flatStringCopy } from '../base/flat-string-copy.ts'
import type { Row } from '../base/json.ts'
import type { Position } from '../base/stamp.ts'
import type { Lookup, Table } from '../model/tables/define.ts'
import { applyOperation, type CachedValue } from './apply.ts'
import {
  Cache,
  type CacheCounters,
  type Entry,
  type FlightResult,
  type LoadAttempt,
  type SingleFlight,
} from './cache/cache.ts'
import { CacheInspector } from './cache-inspector.ts'
import type { Catalog, Projection, RowListener, View } from './catalog.ts'
import type { CatalogSnapshot, Changes } from './change-broadcaster.ts'
import { DirectReads, type DirectReadsDeps } from './direct-reads.ts'
import { LookupUnavailable } from './errors.ts'
import { KeyFilter } from './key-filter.ts'
import { findableKey, type Query } from './keys.ts'
import { PendingLoad } from './pending-load.ts'
import { PositionWaiters } from './position-waiters.ts'
import { type Patch, ProjectedTables } from './projected-tables.ts'
import { RecentChanges } from './recent-changes.ts'
import { RowWatchers } from './row-watchers.ts'
import { type CatalogMessage, type Reply, type WorkerEnd, WorkerLink } from './worker-link.ts'

/** The newest entries outlast a shrink, since Lua's late phases cannot wait for a consumer to load again. */
const keptCacheBytes = 2 ** 20

export interface WorkerCatalogOptions {
  readonly end: WorkerEnd
  /** By the name of the entity whose table they follow. A table without a projection is still kept. */
  readonly projections: Readonly<Record<string, Projection>>
  readonly clock: Clock
  /** See `CacheOptions`. */
  readonly maxBytes: number
  /** See `CacheOptions`. */
  readonly counters?: Float64Array | undefined
  /** Bounds the requests that wait for lookups. Default 10,000. */
  readonly waitersMax?: number
  /** Collects this thread's garbage. */
  readonly collect?: () => void
  /** See `DirectReadsDeps`. The simulation has its own. */
  readonly defer?: DirectReadsDeps['defer']
}

/**
 * A new object after every change: a view that still has the current one need not compare what it returned.
 */
interface State {
  readonly position: Position
  /** Counts snapshots and purges, including purges of a single key. */
  readonly epoch: number
}

export class WorkerCatalog implements Catalog {
  /** Resolves with the first snapshot. Every lookup before it fails. */
  readonly ready: Promise<void>
  readonly #projections: ReadonlyMap<string, Projection>
  readonly #cache: Cache<CachedValue>
  readonly #flights: SingleFlight<CachedValue, Query>
  readonly #inspector: CacheInspector
  readonly #link: WorkerLink
  readonly #direct: DirectReads
  readonly #watchers = new RowWatchers()
  #recent = new RecentChanges({ position: 0, digest: '' })
  readonly #positionWaiters: PositionWaiters
  /** Lookups that are waiting for the agent's reply, by id. */
  readonly #attempts = new Map<number, LoadAttempt<CachedValue, Query>>()
  readonly #ready = Promise.withResolvers<void>()
  readonly #clock: Clock
  readonly #collect: WorkerCatalogOptions['collect']
  /** Kept to pass the old row to `Projection.patch` as the object that the projection has. */
  #tables = new ProjectedTables()
  #loading: PendingLoad
  /** All views share this object. */
  readonly #source: ViewSource = {
    state: () => this.#stateIfAvailable(),
    find: (key, query) => this.#find(key, query),
    peek: (key) => this.#cache.peek(key),
    peekStale: (key) => this.#cache.peekStale(key),
    isAbsent: (query) => this.#isAbsent(query),
    isUnchanged: (key, { lookup }, since) => this.#recent.isUnchanged(key, lookup.prefix, since),
  }
  #filter: KeyFilter | undefined
  #state: State = { position: 0, epoch: 0 }
  #lastId = 0

  constructor(options: WorkerCatalogOptions) {
    const { end, projections, clock, maxBytes, counters, waitersMax = 10_000 } = options
    this.#clock = clock
    this.#collect = options.collect
    this.ready = this.#ready.promise
    this.ready.catch(() => undefined)
    this.#projections = new Map(Object.entries(projections))
    this.#loading = this.#beginLoading()
    this.#cache = new Cache({ maxBytes, counters })
    this.#direct = new DirectReads({
      catchUp: () => this.#stateIfAvailable()?.position,
      recent: () => this.#recent,
      sendToAgent: (attempt) => this.#sendToAgent(attempt),
      requestReader: () => this.#link.send({ kind: 'connect' }),
      defer: options.defer ?? ((call) => void yieldToEventLoop().then(call)),
      clock,
    })
    this.#flights = this.#cache.createSingleFlight({
      position: () => this.#state.position,
      send: (attempt) => this.#direct.load(attempt),
      // The agent bounds the reads of the datastore.
      flightsMax: waitersMax,
      waitersMax,
    })
    this.#positionWaiters = new PositionWaiters(clock, (position) =>
      this.#link.send({ kind: 'wait', position }),
    )
    this.#inspector = new CacheInspector(this.#cache, () => this.#tables)
    this.#link = new WorkerLink(
      end,
      (message) => this.#receive(message),
      (error) => {
        this.#attempts.clear()
        this.#direct.close()
        this.#flights.rejectAll(error)
        this.#positionWaiters.releaseAll()
        this.#ready.reject(error)
      },
    )
  }

  /** Frees most of the cache. The next lookups query the local copy or the agent again. */
  shrinkCache(): void {
    this.#cache.evictDownTo(keptCacheBytes)
  }

  get counters(): CacheCounters {
    return this.#cache.counters
  }

  /** @throws {LookupUnavailable} if this worker has no snapshot yet, or lost its agent */
  position(): Position {
    return this.#catchUp().position
  }

  /** @throws {LookupUnavailable} as `position` */
  async waitForPosition(position: Position, signal: AbortSignal): Promise<void> {
    if (this.#catchUp().position < position) await this.#positionWaiters.wait(position, signal)
  }

  /** @throws {LookupUnavailable} as `position` */
  view(onLookup?: () => void): View {
    return new WorkerView(this.#catchUp(), this.#source, onLookup)
  }

  /** Returns a function that stops watching. */
  watchRows(table: Table, listener: RowListener): () => void {
    this.#link.send({ kind: 'watch', table: table.name })
    return this.#watchers.add(table, listener)
  }

  close(): void {
    this.#link.close()
  }

  #catchUp(): State {
    try {
      this.#link.catchUp()
    } catch (error) {
      throw new LookupUnavailable(undefined, error)
    }
    if (this.#state.epoch === 0) {
      throw new LookupUnavailable(undefined, new Error('this worker is still loading'))
    }
    return this.#state
  }

  #stateIfAvailable(): State | undefined {
    try {
      return this.#catchUp()
    } catch {
      return undefined
    }
  }

  #find(key: string, query: Query): Entry<CachedValue> | Promise<FlightResult<CachedValue>> {
    this.#catchUp()
    const entry = this.#cache.get(key)
    if (entry) return entry
    // The key can be a slice of a request's head, which the cache would keep in memory with it.
    if (!this.#isAbsent(query)) return this.#flights.load(flatStringCopy(key), query)
    this.#cache.countAbsence()
    return { value: null, position: this.#state.position }
  }

  /**
   * True only if no row had the key at this thread's position. The agent posts a change before it removes
   * keys from the filter, so if a newer change removed this key, the worker is not caught up.
   */
  #isAbsent({ lookup, values }: Query): boolean {
    return this.#filter?.isAbsent(lookup, values) === true && this.#link.isCaughtUp
  }

  #sendToAgent(attempt: LoadAttempt<CachedValue, Query>): void {
    const { lookup, values } = attempt.query
    const id = ++this.#lastId
    this.#attempts.set(id, attempt)
    this.#link.send({ kind: 'find', id, prefix: lookup.prefix, values })
  }

  /**
   * Results are stored here, not where they are awaited: later messages could be applied before that code
   * runs.
   */
  #receive(message: CatalogMessage): void {
    switch (message.kind) {
      case 'begin':
        this.#loading = this.#beginLoading(message.isChange)
        break
      case 'rows':
        if (this.#state.epoch === 0) this.#loading.addImmediately(message)
        else this.#loading.addInSlices(message)
        break
      case 'build':
        void this.#loading.built.then(() => this.#reply(message.id, []))
        break
      case 'snapshot':
        this.#endLoading(message)
        this.#watchers.onUnknownChanges()
        break
      case 'changes':
        this.#apply(message)
        this.#watchers.onChanges(message)
        break
      case 'purge':
        this.#state = { ...this.#state, epoch: this.#state.epoch + 1 }
        this.#cache.purge(message.position)
        if (message.isRepair) this.#watchers.onUnknownChanges()
        break
      case 'delete':
        this.#state = { ...this.#state, epoch: this.#state.epoch + 1 }
        this.#cache.delete(message.key)
        this.#watchers.onRepaired(message.key)
        break
      case 'filter':
        this.#filter = message.filter && new KeyFilter(message.filter)
        break
      case 'copy':
        this.#direct.readable = message.readable
        break
      case 'collect':
        this.#collect?.()
        break
      case 'reader':
        this.#direct.connect(message.port)
        break
      case 'found':
        this.#takeAttempt(message.id)?.resolve(message.value, message.position, message.isStale)
        break
      case 'failed':
        this.#takeAttempt(message.id)?.reject(new TroopError(message.code, message.message))
        break
      case 'list':
        this.#reply(message.id, this.#inspector.page(message.table, message.isFirst))
        break
      case 'inspect':
        this.#reply(message.id, this.#inspector.inspect(message.table, message.keys))
        break
    }
  }

  #reply(id: number, reply: Reply): void {
    this.#link.send({ kind: 'reply', id, reply })
  }

  /** Returns undefined for a lookup from before a snapshot: it was repeated since. */
  #takeAttempt(id: number): LoadAttempt<CachedValue, Query> | undefined {
    const attempt = this.#attempts.get(id)
    this.#attempts.delete(id)
    return attempt
  }

  /** @param isChange  true for rows that will be added to the current ones */
  #beginLoading(isChange = false): PendingLoad {
    const rebuilt = isChange ? [] : [...this.#projections]
    const builders = rebuilt.map(([entity, projection]) => [entity, projection.rebuild()] as const)
    return new PendingLoad(new Map(builders), this.#clock)
  }

  #endLoading({ position, digest, patches }: CatalogSnapshot): void {
    this.#tables = this.#loading.finish()
    this.#loading = this.#beginLoading()
    for (const patch of patches) this.#patch(patch)
    this.#filter = undefined
    this.#direct.readable = undefined
    this.#recent = new RecentChanges({ position, digest })
    this.#state = { position, epoch: this.#state.epoch + 1 }
    this.#cache.reset()
    this.#attempts.clear()
    this.#flights.restart()
    this.#positionWaiters.release(position)
    this.#ready.resolve()
  }

  #apply({ position, digest, operations, patches, isAhead }: Changes): void {
    this.#state = { ...this.#state, position }
    this.#recent.add({ position, digest }, operations)
    for (const operation of operations) applyOperation(operation, this.#cache)
    if (isAhead) this.#addReceived()
    for (const patch of patches) this.#patch(patch)
    this.#positionWaiters.release(position)
  }

  #addReceived(): void {
    for (const { entity, rows } of this.#loading.finish())
      for (const row of rows) this.#projections.get(entity)?.patch(this.#tables.replace(entity, row), row)
    this.#loading = this.#beginLoading()
  }

  #patch(patch: Patch): void {
    const { old, next } = this.#tables.patch(patch)
    this.#projections.get(patch.entity)?.patch(old, next)
  }
}

/** The part of a worker's catalog that its views use. */
interface ViewSource {
  /** Returns the current state, or undefined if the agent is lost. */
  state(): State | undefined
  find(key: string, query: Query): Entry<CachedValue> | Promise<FlightResult<CachedValue>>
  peek(key: string): Entry<CachedValue> | undefined
  peekStale(key: string): Entry<CachedValue> | undefined
  isAbsent(query: Query): boolean
  /** See `RecentChanges`. */
  isUnchanged(key: string, query: Query, since: Position): boolean
}

interface ViewRead {
  readonly key: string
  readonly query: Query
  readonly value: CachedValue | null
  readonly isStale: boolean
}

const noRows: readonly Row[] = []

class WorkerView implements View {
  readonly #source: ViewSource
  readonly #opened: State
  readonly #onLookup: (() => void) | undefined
  /** A key that was read twice is here twice, so the view is invalid if the values differ. */
  readonly #reads: ViewRead[] = []

  constructor(opened: State, source: ViewSource, onLookup: (() => void) | undefined) {
    this.#onLookup = onLookup
    this.#opened = opened
    this.#source = source
  }

  get position(): Position {
    return this.#opened.position
  }

  noteLookup(): void {
    this.#onLookup?.()
  }

  one(entity: Table, lookup: Lookup, ...values: (string | null)[]): Row | null | Promise<Row | null> {
    return this.#find({ entity, lookup, values }) as Row | null | Promise<Row | null>
  }

  many(
    entity: Table,
    lookup: Lookup,
    ...values: (string | null)[]
  ): readonly Row[] | Promise<readonly Row[]> {
    const found = this.#find({ entity, lookup, values }) as null | readonly Row[] | Promise<readonly Row[]>
    return found ?? noRows
  }

  holds(): boolean {
    const state = this.#source.state()
    if (state === undefined) return false
    if (state === this.#opened) return true
    const { epoch, position } = this.#opened
    return this.#reads.every(({ key, query, value, isStale }) => {
      // An eviction changes nothing, and a small cache may evict an entry while its request is still open.
      if (state.epoch === epoch && this.#source.isUnchanged(key, query, position)) return true
      const entry = this.#source.peek(key) ?? (isStale ? this.#source.peekStale(key) : undefined)
      if (entry === undefined) return value === null && this.#source.isAbsent(query)
      return entry.value === value
    })
  }

  #find(query: Query): CachedValue | null | Promise<CachedValue | null> {
    const key = findableKey(query.lookup, query.values)
    if (key === undefined) return null
    const found = this.#source.find(key, query)
    if (!(found instanceof Promise)) return this.#record(key, query, found.value, false)
    const recorded = found.then(
      ({ value, isStale }) => this.#record(key, query, value, isStale),
      (cause) => {
        this.#onLookup?.()
        throw new LookupUnavailable(key, cause)
      },
    )
    // A plugin may end the request without awaiting the lookup. Its rejection would then be unhandled.
    recorded.catch(() => undefined)
    return recorded
  }

  #record(key: string, query: Query, value: CachedValue | null, isStale: boolean): CachedValue | null {
    this.#reads.push({ key, query, value, isStale })
    this.#onLookup?.()
    return value
  }
}
