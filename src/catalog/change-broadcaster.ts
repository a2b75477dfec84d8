// Sends the catalog's changes to its listeners: first a snapshot, then every change after it.
//
// A change reaches a worker in one tick: agent-catalog.ts applies it in the main thread, this file passes it
// to the listener of each worker, and worker-link.ts posts it. worker-catalog.ts applies it before the
// worker's next lookup.
//
// A worker gets the rows of its snapshot in chunks, so that a large table blocks neither its thread nor the
// agent's.
import type { Clock } from '../base/clock.ts'
import { ConcurrencyLimiter } from '../base/concurrency-limiter.ts'
import type { Row } from '../base/json.ts'
import type { Position, Stamp } from '../base/stamp.ts'
import type { RowChange } from '../event-log/event.ts'
import type { CacheOperation } from './apply.ts'
import type { InspectedThread } from './cache-inspector.ts'
import type { ReadableCopy } from './catalog-copy.ts'
import type { SharedFilter } from './key-filter.ts'
import { type PackedRows, packRows } from './packed-rows.ts'
import type { Patch, ProjectedTables } from './projected-tables.ts'

/** The changes of one or several transactions, which take effect together, with their last stamp. */
export interface Changes extends Stamp {
  readonly operations: readonly CacheOperation[]
  readonly patches: readonly Patch[]
  /** Whether the listener has the rows from `sendAhead`, and `patches` only the deleted ones. */
  readonly isAhead?: boolean
  /** All changes of the tables that workers watch, unless there are too many. */
  readonly rows?: readonly RowChange[]
}

/** Ends a snapshot. */
export interface CatalogSnapshot extends Stamp {
  /** Rows that changed after they were sent. */
  readonly patches: readonly Patch[]
}

export type ChangeMessage =
  /** Starts a snapshot, or the rows of a change. Rows of an earlier, unfinished one are discarded. */
  | { readonly kind: 'begin'; readonly isChange?: boolean }
  /** Adds some rows of one projected table. */
  | ({ readonly kind: 'rows' } & PackedRows)
  /** Replaces everything that the listener has. Comes before any change, and again after each reset. */
  | ({ readonly kind: 'snapshot' } & CatalogSnapshot)
  | ({ readonly kind: 'changes' } & Changes)
  /** Makes all entries stale. `isRepair` is true if rows have changed without events. */
  | { readonly kind: 'purge'; readonly position: Position; readonly isRepair?: boolean }
  /** Deletes one entry. */
  | { readonly kind: 'delete'; readonly key: string }
  /**
   * Replaces the filter of keys; undefined if there is none, as after a snapshot. It comes before the changes
   * whose keys the previous filter lacks.
   */
  | { readonly kind: 'filter'; readonly filter: SharedFilter | undefined }
  /** Lists what workers may read from the local copy. After a snapshot that is nothing. */
  | { readonly kind: 'copy'; readonly readable: ReadableCopy | undefined }
  /** Makes a worker collect its garbage, which includes all that it has built from replaced rows. */
  | { readonly kind: 'collect' }

export interface ChangeListener {
  /** Called in the tick of the change. */
  receive(message: ChangeMessage): void
  /** Resolves once the listener has dealt with all rows that it has received. */
  readonly build?: () => Promise<unknown>
  /** Gives access to the listener's own cache. Listeners without one get no rows. */
  readonly thread?: InspectedThread
}

export interface SnapshotSource {
  stamp(): Stamp
  /** The projected tables, current until `beginLoad`. */
  tables(): ProjectedTables
  filter(): SharedFilter | undefined
  readable(): ReadableCopy | undefined
}

/**
 * A worker parses this many rows in half a millisecond. With a tenth as many, a large table takes five times
 * as long.
 */
const chunkRowsDefault = 200

/**
 * Chunks sent per tick, a quarter of a millisecond each. With fewer, a node with many workers starts slowly.
 */
const chunksPerTick = 8

/** A snapshot whose chunks are being sent, with the changes that have come meanwhile. */
interface PendingSnapshot {
  readonly patches: Patch[]
}

export class ChangeBroadcaster {
  readonly #source: SnapshotSource
  readonly #clock: Clock
  readonly #chunkRows: number
  /** Listeners without a snapshot wait for a load to end, or have a pending snapshot. */
  readonly #listeners = new Map<ChangeListener, 'synced' | 'waiting' | PendingSnapshot>()
  /** These listeners have all rows that the running load has read so far. */
  #streamed = new Set<ChangeListener>()
  #isLoaded = false
  /** All workers that start share this limit. */
  readonly #chunkLimiter = new ConcurrencyLimiter(chunksPerTick)

  constructor(source: SnapshotSource, clock: Clock, chunkRows = chunkRowsDefault) {
    this.#source = source
    this.#clock = clock
    this.#chunkRows = chunkRows
  }

  /** The threads that have a snapshot, in the order in which they came. */
  get threads(): readonly InspectedThread[] {
    return this.#syncedThreads().flatMap(({ thread }) => thread ?? [])
  }

  /**
   * Sends the snapshot in this tick if it needs one chunk at most. Returns a function that removes the
   * listener.
   */
  add(listener: ChangeListener): () => void {
    this.#listeners.set(listener, 'waiting')
    if (this.#isLoaded) void this.#sendSnapshot(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Cancels pending snapshots after a reset. Listeners keep what they have until the next load has ended. */
  interrupt(): void {
    this.#isLoaded = false
    this.#streamed = new Set()
    for (const [listener, state] of this.#listeners) {
      if (state !== 'synced') this.#listeners.set(listener, 'waiting')
    }
  }

  beginLoad(): void {
    this.#streamed = new Set([...this.#listeners.keys()].filter(({ thread }) => thread))
    this.#stream({ kind: 'begin' })
  }

  addRows(rows: PackedRows): void {
    this.#stream({ kind: 'rows', ...rows })
  }

  /**
   * Resolves when all serving workers have inserted the rows. Workers that are still starting are not
   * awaited.
   */
  async whenBuilt(): Promise<void> {
    const serving = [...this.#streamed].filter((listener) => this.#listeners.get(listener) === 'synced')
    await Promise.all(serving.map((listener) => listener.build?.()))
  }

  /** Must be called once the source has what was loaded. */
  endLoad(): void {
    this.#isLoaded = true
    for (const listener of this.#listeners.keys()) {
      if (this.#streamed.has(listener)) this.#endSnapshot(listener, [])
      else void this.#sendSnapshot(listener)
    }
    this.#streamed = new Set()
  }

  /**
   * Sends the rows of a large transaction in advance, so that workers can parse them between requests. The
   * rows take effect with the following `send`.
   */
  async sendAhead(patches: readonly Patch[]): Promise<void> {
    const listeners = new Set(this.#syncedThreads())
    this.#streamed = listeners
    this.#stream({ kind: 'begin', isChange: true })
    for (const [entity, changed] of Map.groupBy(patches, (patch) => patch.entity)) {
      const rows = changed.map(({ row }) => row).filter((row) => row !== null)
      for (let from = 0; from < rows.length; from += this.#chunkRows) {
        for (const packed of packRows(entity, rows.slice(from, from + this.#chunkRows))) this.addRows(packed)
        await this.#clock.sleep(0)
        if (this.#streamed !== listeners) return
      }
    }
    await this.whenBuilt()
  }

  /** @param remainder  replaces `message` for listeners that already have the rows from `sendAhead` */
  send(message: ChangeMessage, remainder = message): void {
    for (const [listener, state] of this.#listeners) {
      if (state === 'synced') listener.receive(this.#streamed.has(listener) ? remainder : message)
      else if (state !== 'waiting' && message.kind === 'changes') state.patches.push(...message.patches)
    }
  }

  /** Resolves once all serving workers have applied the changes so far, and collected their garbage. */
  async collect(): Promise<void> {
    this.send({ kind: 'collect' })
    await Promise.all(this.#syncedThreads().map((listener) => listener.build?.()))
  }

  #syncedThreads(): ChangeListener[] {
    return [...this.#listeners].flatMap(([listener, state]) =>
      state === 'synced' && listener.thread ? listener : [],
    )
  }

  #stream(message: ChangeMessage): void {
    for (const listener of this.#streamed) {
      if (this.#listeners.has(listener)) listener.receive(message)
    }
  }

  async #sendSnapshot(listener: ChangeListener): Promise<void> {
    if (!listener.thread) {
      this.#endSnapshot(listener, [])
      return
    }
    const pending: PendingSnapshot = { patches: [] }
    this.#listeners.set(listener, pending)
    listener.receive({ kind: 'begin' })
    // A row that changes meanwhile may come in its old or its new form; its patch at the end corrects both.
    const chunks = chunksOf(this.#source.tables(), this.#chunkRows)
    for (let chunk = chunks.next(); !chunk.done; ) {
      const rows = chunk.value
      chunk = chunks.next()
      listener.receive({ kind: 'rows', ...rows })
      if (!chunk.done) await this.#chunkLimiter.run(() => this.#clock.sleep(0))
      if (this.#listeners.get(listener) !== pending) return
    }
    this.#endSnapshot(listener, pending.patches)
  }

  #endSnapshot(listener: ChangeListener, patches: readonly Patch[]): void {
    this.#listeners.set(listener, 'synced')
    listener.receive({ kind: 'snapshot', ...this.#source.stamp(), patches })
    const filter = this.#source.filter()
    if (filter) listener.receive({ kind: 'filter', filter })
    const readable = this.#source.readable()
    if (readable) listener.receive({ kind: 'copy', readable })
  }
}

function* chunksOf(tables: ProjectedTables, size: number): Generator<PackedRows> {
  for (const { entity, rows } of tables) {
    let chunk: Row[] = []
    for (const row of rows) {
      chunk.push(row)
      if (chunk.length < size) continue
      yield* packRows(entity, chunk)
      chunk = []
    }
    yield* packRows(entity, chunk)
  }
}
