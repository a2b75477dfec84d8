// Keeps a copy of all logged rows (those whose changes produce events) on the node's disk. Events keep it
// current, like a projection, and its reads return a stamp (log position and digest), like those of Postgres.
//
// The invariant: in every committed state, the rows of a complete entity equal the rows of Postgres at the
// state's stamp. Commits lag behind the applied position, so a lookup waits for the commits before it. Each
// full reload, and each failure of the storage, starts a rebuild, which fills the next copy from Postgres.
// The previous copy stays on disk until the next copy is complete.

import { isDeepStrictEqual } from 'node:util'
import { backoffMs } from '../../base/backoff.ts'
import { type Clock, type Timer, waitAtMost, withTimeout } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import type { Row } from '../../base/json.ts'
import type { Keyring } from '../../base/keyring.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Random } from '../../base/random.ts'
import type { Position, Stamp, Stamped } from '../../base/stamp.ts'
import type { KeyPage, RowPage, TakeRows } from '../../datastore/rows/store.ts'
import type { RowChange } from '../../event-log/event.ts'
import type { EventLog } from '../../event-log/event-log.ts'
import type { EventPages } from '../../event-log/event-pages.ts'
import type { Table } from '../../model/tables/define.ts'
import type { CatalogCopy, CopySource, ReadableCopy, ScannedCopy } from '../catalog-copy.ts'
import type { Query } from '../keys.ts'
import type { ReaderPort } from '../reader-protocol.ts'
import { findMissingEntity, pageBytesMax, readPages, readStoredPage, type StoredPage } from './copied-rows.ts'
import type { Comparison } from './copy-comparer.ts'
import { type ContentDeps, CopyContent, type CopyContentOptions } from './copy-content.ts'
import { CopyRebuild, type CopyRebuildOptions } from './copy-rebuild.ts'
import type { CopyReads, CopyStorage, CopyVersion, LastChange, StoredCopy } from './copy-storage.ts'
import { CopyReplaced, CopyUnusable } from './errors.ts'
import { PreviousCopy } from './previous-copy.ts'
import type { RowRange } from './row-range.ts'
import { type CopyOrigin, Seeding } from './seeding.ts'

export interface CopyOptions {
  readonly storage: CopyStorage
  /** Rows per page of the fill. More need fewer reads and block this thread longer. Default 1,000. */
  readonly pageRows?: number | undefined
  /**
   * After a node joins, tables up to this size are looked up in Postgres until they are checked. Workers get
   * a reader thread only for a larger table. Default 1,000.
   */
  readonly smallRowsMax?: number | undefined
  /** With more than this waiting for the disk, the copy is discarded. Default 256 MB. */
  readonly queueBytesMax?: number | undefined
}

export interface LocalCopyOptions extends CopyOptions {
  readonly log: Pick<EventLog, 'read'>
  readonly eventPages: Pick<EventPages, 'read'>
  /** A new copy is sealed with its active key. */
  readonly keyring: Keyring
  /** Returns the number of nodes, which share the pace of checks. Default 1. */
  readonly nodes?: () => number
  readonly repairs?: ContentDeps['repairs']
  readonly onCompared?: CopyRebuildOptions['onCompared']
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

export interface CopyStatus {
  readonly state: 'filling' | 'complete' | 'failed'
  /** Set if the state is `failed`. */
  readonly reason?: string
  /** An estimate. */
  readonly rows: number
  /** Rows that differed from Postgres when they were read again, since the node started. */
  readonly differences: number
}

/** Each new copy reads all tables, so a disk that stays full must not cause one rebuild after another. */
const refillDelay = { initialMs: 1000, maxMs: 300_000 }

/**
 * A stop waits this long for the last commits. A copy that misses them may be too old for a start without
 * Postgres.
 */
const stopLimitMs = 5000

/** A read of the Admin API waits this long for the disk, as it would for Postgres. */
const readLimitMs = 5000

/** Setting a large copy aside takes a while on a file system without hard links. */
const promotionLimitMs = 60_000

const diskStalls = () => new CopyUnusable('the disk that holds the local copy is not responding')

const smallRowsDefault = 1000

/** Together, all nodes check 5,000 rows a second, which takes about 5% of one Postgres CPU. */
const checkPauseMsPerNode = 200

export class LocalCopy implements CatalogCopy {
  readonly #options: LocalCopyOptions
  readonly #listeners = new Set<(completeId: string | undefined) => void>()
  /** The lookups that the storage has not completed, the oldest first. */
  readonly #openReads = new Set<{ readonly sentMs: number }>()
  /** Undefined before the first load, during a reset, and after a failure. */
  #content: CopyContent | undefined
  /** Defined until `#content` has replaced the previous copy. */
  #rebuild: CopyRebuild | undefined
  #previous: PreviousCopy | undefined
  #completeId: string | undefined
  #readable: ReadableCopy | undefined
  /** True while the file left by the previous run is checked for damage. */
  #isInspecting = false
  #source: CopySource | undefined
  #failure: { readonly error: unknown; readonly atMs: number; readonly attempt: number } | undefined
  #refill: Timer | undefined
  /** Resolves once all closed copies have finished their commits. A new copy must not begin before. */
  #released: Promise<void> = Promise.resolve()
  #differences = 0
  /** True if the copy on the disk has come from another node, and this one has not loaded it. */
  #isUnusedSnapshot = false
  #isStopped = false

  constructor(options: LocalCopyOptions) {
    this.#options = options
  }

  /** The copy's id while every logged entity is complete, also on the disk. */
  get completeId(): string | undefined {
    return this.#completeId
  }

  /** The log position of the data that reads return. Undefined without a copy. */
  get position(): Position | undefined {
    return (this.#content ?? this.#previous?.current)?.stamp.position
  }

  get readable(): ReadableCopy | undefined {
    return this.#readable
  }

  get status(): CopyStatus {
    const counts = { rows: this.rows, differences: this.#differences }
    if (this.#completeId !== undefined) return { state: 'complete', ...counts }
    const error = this.#content ? this.#content.fillError : this.#failure?.error
    if (!error) return { state: 'filling', ...counts }
    const kept = this.#previous?.exists ? '; the previous copy is kept until the new one is complete' : ''
    return { state: 'failed', reason: describeError(error) + kept, ...counts }
  }

  get rows(): number {
    return Math.max(0, this.#content?.rows ?? 0, this.#previous?.current?.rows ?? 0)
  }

  /** The tables that this node has yet to compare with Postgres before it trusts them. */
  get purged(): readonly string[] {
    return this.#content?.purged ?? []
  }

  get lastChange(): LastChange | undefined {
    return this.#content?.lastChange
  }

  /** Also true if the size is unknown. */
  isLarge(entity: string): boolean {
    return this.#completeCopyFor(entity)?.table(entity)?.isLarge ?? true
  }

  /** Calls `listener` in the tick in which `completeId` changes. Returns a function that unsubscribes. */
  onCompleteId(listener: (completeId: string | undefined) => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /**
   * Returns the state that the last run left, or undefined if it left no copy. `findMissingEntity` checks
   * whether it matches the current entities.
   * @param only  see `CopyStorage.readState`
   * @throws {CopyUnusable}
   */
  inspect(only?: readonly string[]): Promise<StoredCopy | undefined> {
    // A promotion that has timed out may still be running.
    return this.#released
      .then(() => this.#options.storage.readState(only))
      .catch((cause) => {
        throw new CopyUnusable('the local copy cannot be read', cause)
      })
  }

  begin(source: CopySource): void {
    // The load has moved the applied position without events, so the previous copy must catch up first.
    this.#closePrevious()
    this.#beginNextCopy(source)
  }

  /** @param isAnnounced  returns true if the differences in a table need no announcement */
  #beginNextCopy(source: CopySource, isAnnounced?: (table: string) => boolean): void {
    const prepared = this.#startOver(source)
    if (this.#isStopped) return
    const { random, keyring } = this.#options
    const state = {
      id: random.uuid(),
      keyId: keyring.active?.id,
      stamp: source.applied(),
      rows: 0,
      entities: [],
    }
    this.#rebuild = new CopyRebuild({
      ...this.#depsFor(source),
      nextCopy: this.#open(source, state, { prepared }),
      onCompared: (comparison) => {
        for (const table of comparison?.unexplained ?? [])
          if (!isAnnounced?.(table)) this.#options.repairs?.onDifference(table)
        return this.#onCompared(comparison)
      },
      closePrevious: () => this.#previous?.close(),
      onDone: () => {
        this.#rebuild = undefined
        this.#previous = undefined
        this.#publishState()
      },
      onFailure: (error) => this.#discard(source, error),
    })
  }

  /**
   * Fetches the copy of another node. This node's own copy stays as it is until `adopt`.
   * @throws {CopyUnusable} or the error of the storage
   */
  async receive(origin: CopyOrigin): Promise<CopyVersion> {
    const { storage } = this.#options
    const deps = { ...this.#depsFor(undefined), storage: storage.incoming }
    const seeding = new Seeding(deps, origin, storage.clearIncoming())
    try {
      await seeding.fill()
    } catch (error) {
      void seeding.content.close()
      this.dropReceived()
      throw error
    }
    void seeding.content.close()
    const { id, stamp } = seeding.content
    return { id, stamp }
  }

  dropReceived(): void {
    // If the disk is failing, the next transfer reports it.
    this.#options.storage.clearIncoming().catch(() => undefined)
  }

  /**
   * Replaces the copy on the disk by the received one. The catalog must load from it next.
   * @param isSameHistory  unless that is certain, the previous copy may have changes that the new one lacks,
   *   and is set aside
   * @throws {CopyUnusable} or the error of the storage
   */
  async adopt(isSameHistory: boolean): Promise<void> {
    const { storage, clock, logger } = this.#options
    this.#closeContent()
    this.#closePrevious()
    const keepsPrevious = !isSameHistory && !this.#isUnusedSnapshot
    const promoted = this.#released.then(async () => {
      await storage.beginNextCopy()
      return storage.promote(keepsPrevious, 'incoming')
    })
    this.#released = Promise.allSettled([promoted]).then(() => undefined)
    const folder = await withTimeout(clock, promotionLimitMs, promoted, diskStalls).catch((error) => {
      this.dropReceived()
      // The previous copy serves lookups again, as after any load that has failed.
      if (this.#source) void this.#startOver(this.#source)
      throw error
    })
    if (folder) logger.warn('local copy set aside', { folder })
    this.#isUnusedSnapshot = true
  }

  async scan(source: CopySource, entities: readonly Table[], take: TakeRows): Promise<ScannedCopy> {
    const state = await this.inspect(entities.map(({ name }) => name))
    if (!state) throw new CopyUnusable('there is no local copy')
    this.#options.keyring.assumeActive(state.keyId)
    const missing = findMissingEntity(state, source.entities())
    if (missing) throw new CopyUnusable(`the local copy is missing ${missing}`)
    const { storage, pageRows } = this.#options
    const storedRows = new Map<string, number>()
    try {
      for (const entity of entities)
        for await (const rows of readPages(storage, entity.name, null, pageRows)) take(entity, rows)
      for (const { name } of state.entities) storedRows.set(name, await this.#countRows(name))
    } catch (cause) {
      throw new CopyUnusable('the local copy cannot be read', cause)
    }
    const follow = () => {
      if (this.#isStopped) return
      this.#isUnusedSnapshot = false
      void this.#inspectRest(source, state.id)
      this.#open(source, state, { storedRows })
    }
    return { stamp: state.stamp, follow }
  }

  suspend(source: CopySource): void {
    this.#refill?.cancel()
    if (this.#content) void this.#startOver(source)
  }

  /** See `CopyContent.committed`. */
  get committed(): Promise<void> | undefined {
    return this.#content?.committed
  }

  apply(changes: readonly RowChange[], stamp: Stamp): void {
    this.#previous?.apply(changes, stamp)
    this.#rebuild?.apply(changes)
    this.#content?.apply(changes, stamp)
  }

  /**
   * Discards a copy that has lost its file. It would keep returning correct results, but the next start would
   * have no copy, or another one.
   */
  onHeartbeat(): void {
    const [content, source] = [this.#content, this.#source]
    if (!content || !source || this.#rebuild || this.#isStopped) return
    const discard = (error: unknown) => this.#content === content && this.#discard(source, error)
    this.#options.storage.findTampering().then((found) => found && discard(new CopyReplaced()), discard)
  }

  updateEntities(): void {
    this.#content?.updateEntities()
  }

  onJoin(): boolean {
    this.#content?.check()
    return this.#content?.isLarge ?? false
  }

  onPurge(entity?: string): void {
    this.#content?.purge(entity)
  }

  onCheck(entity: string): void {
    this.#content?.purge(entity, { isAnnounced: true })
  }

  onKeyPurge(entity: string, key: string): void {
    this.#content?.purgeKey(entity, key)
  }

  isFirstFor({ name }: Table, key?: string): boolean {
    const table = this.#content?.table(name)
    return table?.isTrusted === true && !(key !== undefined && table.isPurged(key))
  }

  connect(): ReaderPort | undefined {
    return this.#readable && !this.#isStopped ? this.#options.storage.connect() : undefined
  }

  async find(query: Query, limitMs: number): Promise<Stamped<readonly Row[]> | undefined> {
    const { clock } = this.#options
    const read = { sentMs: clock.monotonic() }
    const [oldest = read] = this.#openReads
    // With a stalled disk, lookups would pile up, and each would wait in vain.
    if (read.sentMs - oldest.sentMs >= limitMs) return undefined
    this.#openReads.add(read)
    let found: Stamped<readonly Row[]> | undefined
    const finished = this.#find(query).then((result) => {
      this.#openReads.delete(read)
      found = result
    })
    await waitAtMost(clock, limitMs, finished)
    return found
  }

  async page(entity: Table, page: KeyPage): Promise<RowPage | undefined> {
    return this.isFirstFor(entity)
      ? this.readPage(entity, { ...page, bytesMax: pageBytesMax }).catch(() => undefined)
      : undefined
  }

  /** @throws {CopyUnusable} unless the entity is complete */
  readPage(entity: Table, page: KeyPage): Promise<RowPage> {
    const { name } = entity
    return this.read(entity, async (storage) => {
      // The storage keeps the order of calls, so no commit comes between the page and its stamp.
      const [{ rows, end }, { stamp }] = await Promise.all([
        readStoredPage(storage, name, page),
        storage.find(name, 0, []),
      ])
      const value = rows.map(({ image }) => JSON.parse(image) as Row)
      return { value, stamp, ...(end !== undefined && rows.length < page.size && { isCut: true }) }
    })
  }

  /**
   * Runs `read` on the committed rows of an entity.
   * @throws {CopyUnusable} unless the entity is complete
   */
  async read<T>({ name }: Table, read: (storage: CopyReads) => Promise<T>): Promise<T> {
    const content = this.#completeCopyFor(name) ?? this.#content
    if (!content) throw new CopyUnusable('there is no local copy')
    return withTimeout(this.#options.clock, readLimitMs, content.read(name, read), diskStalls)
  }

  /**
   * Returns the number of rows in the range that differ from Postgres. If there are any, lookups go to
   * Postgres until their table is repaired.
   * @throws {CopyUnusable} or the error of a read from Postgres
   */
  async verify(range: RowRange): Promise<number> {
    const content = this.#content
    if (!content?.table(range.entity)?.isComplete)
      throw new CopyUnusable(this.status.reason ?? 'the local copy is being rebuilt')
    const rows = await content.countDifferences(range)
    if (rows === 0) return 0
    content.purge(range.entity)
    this.#source?.onDifference()
    return rows
  }

  /**
   * Stops the fill, and waits for the commit of all that is applied. Open requests can still look up rows.
   */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#refill?.cancel()
    this.#rebuild?.stop()
    this.#release(this.#content?.stop())
    this.#release(this.#previous?.current?.committed ?? this.#previous?.close())
    await waitAtMost(this.#options.clock, stopLimitMs, this.#released)
  }

  /** Returns the newest copy that has all rows of the entity at the applied position. */
  #completeCopyFor(name: string): CopyContent | undefined {
    return [this.#content, this.#previous?.current].find((content) => content?.table(name)?.isComplete)
  }

  async #find(query: Query): Promise<Stamped<readonly Row[]> | undefined> {
    const { name } = query.entity
    if (!this.#completeCopyFor(name)) await this.#previous?.opening
    const holder = this.#completeCopyFor(name)
    const found = await (holder ? holder.find(query) : this.#previous?.findUnchanged(query))
    // The next copy may have replaced the previous copy during the read, or the reverse. Then the read is
    // repeated.
    return found || holder === this.#completeCopyFor(name) ? found : this.#find(query)
  }

  /**
   * Checks the rest of the file for damage while the node starts. The main thread's reads queue up behind it,
   * and workers must not read before it finishes.
   */
  async #inspectRest(source: CopySource, id: string): Promise<void> {
    this.#isInspecting = true
    await this.inspect().catch((error) => this.#content?.id === id && this.#discard(source, error))
    this.#isInspecting = false
    this.#publishState()
  }

  /** Returns infinity for a large table. */
  async #countRows(name: string): Promise<number> {
    const { storage, smallRowsMax = smallRowsDefault } = this.#options
    let count = 0
    for (let after: string | null = null; ; ) {
      const page = { after, size: smallRowsMax + 1 - count, bytesMax: pageBytesMax }
      const { rows, end }: StoredPage = await readStoredPage(storage, name, page)
      count += rows.length
      if (count > smallRowsMax) return Number.POSITIVE_INFINITY
      if (end === undefined) return count
      after = end
    }
  }

  #depsFor<Source>(source: Source) {
    const { pageRows = 1000, queueBytesMax = 256 * 2 ** 20 } = this.#options
    const { smallRowsMax = smallRowsDefault, nodes = () => 1 } = this.#options
    const checkPauseMs = () => checkPauseMsPerNode * nodes()
    return { ...this.#options, source, pageRows, queueBytesMax, smallRowsMax, checkPauseMs }
  }

  #open(
    source: CopySource,
    state: StoredCopy,
    origin: Pick<CopyContentOptions, 'prepared' | 'storedRows'>,
  ): CopyContent {
    const content = new CopyContent(
      {
        ...this.#depsFor(source),
        ...origin,
        onChange: () => {
          this.#rebuild?.start()
          this.#publishState()
        },
        onDifferences: (rows) => {
          this.#differences += rows
          source.onDifference()
        },
        onChecked: () => source.onChecked(),
        // Postgres may have lost these rows, so the copy that has them must be set aside.
        onRowsMissing: (entity, isAnnounced) => {
          this.#beginNextCopy(source, (table) => isAnnounced || table === entity)
          source.onDifference()
        },
        onFailure: (error) => this.#discard(source, error),
      },
      state,
    )
    this.#content = content
    this.#source = source
    this.#publishState()
    content.fill()
    return content
  }

  /** Falls back on the copy on the disk. Resolves once an empty next copy has been prepared. */
  #startOver(source: CopySource): Promise<void> {
    this.#closeContent()
    if (this.#isStopped) return Promise.resolve()
    if (!this.#previous?.current) this.#closePrevious()
    const prepared = this.#released.then(() => this.#options.storage.beginNextCopy())
    this.#released = prepared.catch(() => undefined)
    // A report of lost changes must not wait for a comparison that cannot come.
    const onAbsent = () => void this.#onCompared(undefined)
    this.#previous ??= new PreviousCopy({ ...this.#depsFor(source), onAbsent }, this.#released)
    return prepared
  }

  #closeContent(): void {
    this.#refill?.cancel()
    this.#rebuild?.stop()
    this.#rebuild = undefined
    this.#release(this.#content?.close())
    this.#content = undefined
    this.#publishState()
  }

  #closePrevious(): void {
    this.#release(this.#previous?.close())
    this.#previous = undefined
  }

  #release(closed: Promise<void> | undefined): void {
    this.#released = this.#released.then(() => closed)
  }

  async #onCompared(comparison: Comparison | undefined): Promise<void> {
    if (comparison?.history === 'same') this.#differences += comparison.count
    await this.#options.onCompared?.(comparison)
  }

  #discard(source: CopySource, error: unknown): void {
    const { clock, random, logger } = this.#options
    const atMs = clock.monotonic()
    const last = this.#failure
    const attempt = last && atMs - last.atMs < 3 * refillDelay.maxMs ? last.attempt + 1 : 0
    this.#failure = { error, atMs, attempt }
    logger.warn('local copy discarded', { error })
    // The caches may have rows that were read after an overwrite.
    this.#options.storage.findTampering().then(
      (found) => found === 'overwritten' && source.onDifference(),
      () => undefined,
    )
    // Deleting the unfinished copy frees a full disk. If that fails, the next attempt fails in the same way,
    // and reports it.
    void this.#startOver(source)
    if (this.#isStopped) return
    this.#refill = clock.after(backoffMs(attempt, refillDelay, random), () => this.#beginNextCopy(source))
  }

  #announce(readable: ReadableCopy | undefined): void {
    if (isDeepStrictEqual(readable, this.#readable)) return
    this.#readable = readable
    this.#source?.onReadable(readable)
  }

  #publishState(): void {
    const completeId = this.#content?.isComplete && !this.#rebuild ? this.#content.id : undefined
    const isReadable = completeId !== undefined && !this.#isInspecting && this.#content?.isLarge
    this.#announce(isReadable ? this.#content?.readable : undefined)
    if (completeId === this.#completeId) return
    this.#completeId = completeId
    if (completeId !== undefined) this.#options.logger.info('local copy is complete', { rows: this.rows })
    for (const listener of this.#listeners) listener(completeId)
  }
}
