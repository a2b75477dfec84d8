// Keeps the previous local copy usable after a full reload, until the next copy is complete. If the log has
// all events from the previous copy's stamp (position and digest) to the reload, the copy applies them and
// all later events, and serves lookups. Otherwise it stays as it is, and serves nothing.
//
// Once a keyring key is activated, the copy applies no more changes, so that no later secret reaches a file
// that is unencrypted or uses an old key. It still serves the lookups that no later change affects.
import { backoffMs } from '../../base/backoff.ts'
import type { Row } from '../../base/json.ts'
import type { Keyring } from '../../base/keyring.ts'
import { findSealed } from '../../base/sealed-row.ts'
import type { Stamp, Stamped } from '../../base/stamp.ts'
import { isActivation, parseChange, type RowChange } from '../../event-log/event.ts'
import type { EventLog } from '../../event-log/event-log.ts'
import { cacheOperations } from '../apply.ts'
import { cacheKey, keyPrefix, type Query } from '../keys.ts'
import { findMissingEntity, loggedOf } from './copied-rows.ts'
import { type ContentDeps, CopyContent, unreachableRetry } from './copy-content.ts'
import type { CopyStorage, StoredCopy } from './copy-storage.ts'

export interface PreviousCopyOptions extends ContentDeps {
  readonly storage: CopyStorage
  readonly log: Pick<EventLog, 'read'>
  readonly keyring: Keyring
  /** Called if the disk has no copy. */
  readonly onAbsent: () => void
}

/** The changes that the node has applied since `base`. */
interface Backlog {
  readonly base: Stamp
  readonly changes: RowChange[]
}

/** The cache keys, and the entire lookups, that have changed between the copy's stamp and `stamp`. */
interface Skipped {
  readonly keys: Set<string>
  readonly prefixes: Set<string>
  readonly stamp: Stamp
}

/** This many keys take about 10 MB. */
const skippedKeysMax = 100_000

/** Bounds the changes that wait in memory while the log is read. More are read from the log, too. */
const backlogMax = 20_000

export class PreviousCopy {
  readonly #options: PreviousCopyOptions
  readonly #closing = new AbortController()
  #content: CopyContent | undefined
  /** Undefined once the copy is current or closed. */
  #backlog: Backlog | undefined
  #opening: PromiseWithResolvers<void> | undefined = Promise.withResolvers()
  #exists = false
  #skipped: Skipped | undefined

  /** @param prepared  resolves when the storage has no other writer */
  constructor(options: PreviousCopyOptions, prepared: Promise<unknown>) {
    this.#options = options
    this.#backlog = { base: options.source.applied(), changes: [] }
    this.#open(prepared).catch((error) => this.#fail(error))
  }

  /** True once a copy was found on the disk. */
  get exists(): boolean {
    return this.#exists
  }

  /** Defined during the first attempt to catch up, for which a lookup may wait. */
  get opening(): Promise<void> | undefined {
    return this.#opening?.promise
  }

  /** Defined while the copy has every change that the node has applied. */
  get current(): CopyContent | undefined {
    return this.#isFollowing && !this.#skipped ? this.#content : undefined
  }

  get #isFollowing(): boolean {
    return !this.#backlog && !this.#closing.signal.aborted
  }

  /** Serves a lookup after a key activation. Returns undefined if a change since then affects the query. */
  async findUnchanged(query: Query): Promise<Stamped<readonly Row[]> | undefined> {
    if (!this.#skipped) return undefined
    const found = await this.#content?.find(query)
    const { keys, prefixes, stamp } = this.#skipped
    const key = cacheKey(query.lookup, query.values)
    const isChanged = keys.has(key) || prefixes.has(keyPrefix(key))
    return found && this.#isFollowing && !isChanged ? { value: found.value, stamp } : undefined
  }

  apply(changes: readonly RowChange[], stamp: Stamp): void {
    const waiting = this.#backlog?.changes
    if (!waiting) this.#follow(changes, stamp)
    else if (waiting.length + changes.length > backlogMax) this.#backlog = { base: stamp, changes: [] }
    else waiting.push(...changes)
  }

  /** Stops applying changes. Resolves after the last commit. */
  async close(): Promise<void> {
    this.#closing.abort()
    this.#backlog = undefined
    this.#endOpening()
    await this.#content?.close()
  }

  async #open(prepared: Promise<unknown>): Promise<void> {
    const { storage, clock, random, logger, onAbsent } = this.#options
    await prepared
    const state = await storage.readState()
    this.#exists = state !== undefined
    if (!state) onAbsent()
    if (!state || !this.#backlog || !this.#fits(state)) return this.close()
    const onFailure = (error: unknown) => this.#fail(error)
    const content = new CopyContent({ ...this.#options, storage: storage.previous, onFailure }, state)
    this.#content = content
    // This turns the fill off: only events may change the previous copy, never rows read from Postgres.
    await content.stop()
    for (let retries = 0; this.#backlog; ) {
      try {
        await this.#catchUp(content, this.#backlog)
      } catch (error) {
        logger.debug('log not read for the former local copy', { error })
        this.#endOpening()
        await clock.sleep(backoffMs(retries++, unreachableRetry, random), this.#closing.signal)
      }
    }
    this.#endOpening()
  }

  /**
   * True if the stored tables match this node's table definitions. Otherwise events could not keep them
   * correct.
   */
  #fits(state: StoredCopy): boolean {
    const entities = loggedOf(this.#options.source.entities())
    return entities.length === state.entities.length && !findMissingEntity(state, entities)
  }

  /** Applies one page of the log, or the backlog once the copy has reached it. */
  async #catchUp(content: CopyContent, { base, changes }: Backlog): Promise<void> {
    const { log, source, keyring } = this.#options
    const { stamp } = this.#skipped ?? content
    if (stamp.digest === base.digest) {
      this.#backlog = undefined
      return this.#follow(changes, source.applied())
    }
    const page = await log.read(stamp)
    const events = page.kind === 'events' ? page.events : []
    const end = events.findIndex(({ digest }) => digest === base.digest)
    const due = end < 0 ? events : events.slice(0, end + 1)
    const last = due.at(-1)
    if (!last || last.position > base.position) return this.close()
    const logged = due.map((event) => parseChange(event, keyring))
    if (logged.some(({ new: row }) => row && findSealed(row))) return this.close()
    this.#follow(logged, { position: last.position, digest: last.digest })
    await content.committed
  }

  #follow(changes: readonly RowChange[], stamp: Stamp): void {
    if (this.#closing.signal.aborted) return
    const others = changes.filter((change) => !isActivation(change))
    if (!this.#content?.staysCompleteAfter(others)) void this.close()
    else if (this.#skipped || others.length < changes.length) this.#skip(others, stamp)
    else this.#content.apply(changes, stamp)
  }

  #skip(changes: readonly RowChange[], stamp: Stamp): void {
    const { keys, prefixes } = this.#skipped ?? { keys: new Set<string>(), prefixes: new Set<string>() }
    this.#skipped = { keys, prefixes, stamp }
    for (const change of changes) {
      const table = this.#content?.table(change.entity)?.entity
      for (const operation of table ? cacheOperations(change, stamp.position, table) : []) {
        if ('key' in operation) keys.add(operation.key)
        else prefixes.add(keyPrefix(operation.prefix))
      }
    }
    // The cache keys of an undecryptable row image are unknown.
    if (keys.size > skippedKeysMax || changes.some(({ old }) => old && findSealed(old))) void this.close()
  }

  #fail(error: unknown): void {
    if (!this.#closing.signal.aborted) this.#options.logger.warn('former local copy not used', { error })
    void this.close()
  }

  #endOpening(): void {
    this.#opening?.resolve()
    this.#opening = undefined
  }
}
