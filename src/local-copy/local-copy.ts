// The node's copy of all logged rows on its disk: one more projection of the log, and one more stamped reader.
//
// The invariant: in every committed state, the rows of a complete entity equal the rows of Postgres at the state's stamp.
// Commits lag behind the applied position, so a lookup waits for the commits before it. If the storage fails, the node
// goes on without a copy, and fills a new one later.
import { backoffMs } from '../base/backoff.ts'
import { type Clock, type Timer, waitAtMost, withTimeout } from '../base/clock.ts'
import { describeError } from '../base/errors.ts'
import type { Row } from '../base/json.ts'
import type { Logger } from '../base/logs/logger.ts'
import type { Random } from '../base/random.ts'
import type { Position, Stamp, Stamped } from '../base/stamp.ts'
import type { CatalogCopy, CopySource, ScannedCopy } from '../catalog/catalog-copy.ts'
import type { Query } from '../catalog/keys.ts'
import type { RowChange } from '../event-log/event.ts'
import type { TakeRows } from '../store/store.ts'
import type { Table } from '../tables/define.ts'
import { findMissingEntity } from './copied-rows.ts'
import { CopyContent } from './copy-content.ts'
import type { CopyReads, CopyStorage, StoredCopy } from './copy-storage.ts'
import { CopyUnusable } from './errors.ts'

export interface CopyOptions {
  readonly storage: CopyStorage
  /** True if lookups ask the copy before Postgres, because Postgres is far away. */
  readonly isAskedFirst: boolean
  /** Rows per page of the fill. More need fewer reads and block this thread longer. Default 1,000. */
  readonly pageRows?: number | undefined
  /** With more than this waiting for the disk, the copy is discarded. Default 256 MB. */
  readonly queueBytesMax?: number | undefined
}

export interface LocalCopyOptions extends CopyOptions {
  /** Returns true if the datastore may lack rows that it had at the stamp. Default: it never does. */
  readonly isLost?: (stamp: Stamp) => Promise<boolean>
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

/** Each new copy reads all tables, so a disk that stays full must not cause one after the other. */
const refillDelay = { initialMs: 1000, maxMs: 300_000 }

/** A stop waits this long for the last commits. A copy that misses them may be too old for a start without Postgres. */
const stopLimitMs = 5000

/** A read of the Admin API waits this long for the disk, as it would for Postgres. */
const readLimitMs = 5000

export class LocalCopy implements CatalogCopy {
  readonly #options: LocalCopyOptions
  readonly #listeners = new Set<(completeId: string | undefined) => void>()
  /** The lookups that the storage has not answered, the oldest first. */
  readonly #openReads = new Set<{ readonly sentMs: number }>()
  /** Undefined before the first load, during a reset, and after a failure. */
  #content: CopyContent | undefined
  #completeId: string | undefined
  #failure: { readonly error: unknown; readonly atMs: number; readonly attempt: number } | undefined
  #refill: Timer | undefined
  /** Settles when the storage was last emptied. A later copy must not begin before. */
  #room: Promise<unknown> = Promise.resolve()
  #differences = 0
  #isStopped = false

  constructor(options: LocalCopyOptions) {
    this.#options = options
  }

  /** The copy's id while every logged entity is complete, also on the disk. */
  get completeId(): string | undefined {
    return this.#completeId
  }

  /** The position that reads reach. Undefined without a copy. */
  get position(): Position | undefined {
    return this.#content?.stamp.position
  }

  get status(): CopyStatus {
    const counts = { rows: this.rows, differences: this.#differences }
    if (this.#completeId !== undefined) return { state: 'complete', ...counts }
    const error = this.#content ? this.#content.fault : this.#failure?.error
    return error
      ? { state: 'failed', reason: describeError(error), ...counts }
      : { state: 'filling', ...counts }
  }

  get rows(): number {
    return Math.max(0, this.#content?.rows ?? 0)
  }

  /** Calls `listener` in the tick in which `completeId` changes. Returns a function that ends this. */
  onCompleteId(listener: (completeId: string | undefined) => void): () => void {
    this.#listeners.add(listener)
    return () => void this.#listeners.delete(listener)
  }

  /**
   * Returns the state that the last run left, or undefined if it left no copy. `findMissingEntity` tells whether it fits.
   * @throws {CopyUnusable}
   */
  inspect(): Promise<StoredCopy | undefined> {
    return this.#options.storage.readState().catch((cause) => {
      throw new CopyUnusable('the local copy cannot be read', cause)
    })
  }

  begin(source: CopySource): void {
    this.#open(source, { id: this.#options.random.uuid(), stamp: source.applied(), rows: 0, entities: [] })
  }

  async scan(source: CopySource, entities: readonly Table[], take: TakeRows): Promise<ScannedCopy> {
    const state = await this.inspect()
    if (!state) throw new CopyUnusable('there is no local copy')
    const missing = findMissingEntity(state, source.entities())
    if (missing) throw new CopyUnusable(`the local copy lacks ${missing}`)
    try {
      for (const entity of entities) await this.#scanTable(entity, take)
    } catch (cause) {
      throw new CopyUnusable('the local copy cannot be read', cause)
    }
    return { stamp: state.stamp, follow: () => this.#open(source, state) }
  }

  suspend(): void {
    this.#refill?.cancel()
    this.#content?.close()
    this.#content = undefined
    this.#announce()
  }

  apply(changes: readonly RowChange[], stamp: Stamp): void {
    this.#content?.apply(changes, stamp)
  }

  updateEntities(): void {
    this.#content?.updateEntities()
  }

  onPurge(entity?: string): void {
    if (this.#options.isAskedFirst) this.#content?.reread(entity)
  }

  onRepair(entity: string): void {
    this.#content?.reread(entity)
  }

  has({ name }: Table): boolean {
    return this.#content?.table(name)?.isComplete ?? false
  }

  isFirstFor({ name }: Table): boolean {
    return this.#options.isAskedFirst && (this.#content?.table(name)?.isConfirmed ?? false)
  }

  async find(query: Query, limitMs: number): Promise<Stamped<readonly Row[]> | undefined> {
    const { clock } = this.#options
    const read = { sentMs: clock.monotonic() }
    const [oldest = read] = this.#openReads
    // Behind a disk that stalls, lookups would pile up, and each would wait in vain.
    if (!this.#content || read.sentMs - oldest.sentMs >= limitMs) return undefined
    this.#openReads.add(read)
    let found: Stamped<readonly Row[]> | undefined
    const answered = this.#content.find(query).then((result) => {
      this.#openReads.delete(read)
      found = result
    })
    await waitAtMost(clock, limitMs, answered)
    return found
  }

  /** Runs `read` on the committed rows of an entity. @throws {CopyUnusable} unless the entity is complete */
  async read<T>({ name }: Table, read: (storage: CopyReads) => Promise<T>): Promise<T> {
    if (!this.#content) throw new CopyUnusable('there is no local copy')
    const stalled = () => new CopyUnusable('the disk of the local copy does not answer')
    return withTimeout(this.#options.clock, readLimitMs, this.#content.read(name, read), stalled)
  }

  /** Ends the fill, and waits for the commit of all that is applied. Open requests can still look up rows. */
  async stop(): Promise<void> {
    this.#isStopped = true
    this.#refill?.cancel()
    if (this.#content) await waitAtMost(this.#options.clock, stopLimitMs, this.#content.stop())
  }

  async #scanTable(entity: Table, take: TakeRows): Promise<void> {
    const { storage, pageRows = 1000 } = this.#options
    for (let after: string | null | undefined = null; after !== undefined; ) {
      const rows = await storage.page(entity.name, after, pageRows)
      const images = rows.map(({ image }) => JSON.parse(image) as Row)
      take(entity, images)
      after = rows[pageRows - 1]?.id
    }
  }

  #open(source: CopySource, state: StoredCopy): void {
    const { pageRows = 1000, queueBytesMax = 256 * 2 ** 20 } = this.#options
    this.suspend()
    if (this.#isStopped) return
    this.#content = new CopyContent(
      {
        ...this.#options,
        source,
        pageRows,
        queueBytesMax,
        makeRoom: () => this.#makeRoom(),
        onChange: () => this.#announce(),
        onDifferences: (rows) => {
          this.#differences += rows
        },
        onFailure: (error) => this.#discard(source, error),
      },
      state,
    )
    this.#announce()
    this.#content.fill()
  }

  #makeRoom(): Promise<void> {
    const room = this.#room.then(() => this.#giveUpStored())
    this.#room = room.catch(() => undefined)
    return room
  }

  /** A complete copy is deleted only if the datastore is known to have all of its changes. */
  async #giveUpStored(): Promise<void> {
    const { storage, isLost, logger } = this.#options
    const stored = await storage.peekState().catch(() => undefined)
    const hasValue = stored && stored.rows > 0 && stored.entities.every(({ isComplete }) => isComplete)
    if (!hasValue || !(await isLost?.(stored.stamp).catch(() => true))) return storage.clear()
    const folder = await storage.setAside()
    logger.warn('local copy set aside', { folder, position: stored.stamp.position })
  }

  #discard(source: CopySource, error: unknown): void {
    const { clock, random, logger } = this.#options
    const atMs = clock.monotonic()
    const last = this.#failure
    const attempt = last && atMs - last.atMs < 3 * refillDelay.maxMs ? last.attempt + 1 : 0
    this.#failure = { error, atMs, attempt }
    logger.warn('local copy discarded', { error })
    this.suspend()
    // The deletion frees a full disk. If it fails, the next copy fails in the same way, and reports it.
    this.#makeRoom().catch(() => undefined)
    if (this.#isStopped) return
    this.#refill = clock.after(backoffMs(attempt, refillDelay, random), () => this.begin(source))
  }

  #announce(): void {
    const completeId = this.#content?.isComplete ? this.#content.id : undefined
    if (completeId === this.#completeId) return
    this.#completeId = completeId
    if (completeId !== undefined) this.#options.logger.info('local copy is complete', { rows: this.rows })
    for (const listener of this.#listeners) listener(completeId)
  }
}
