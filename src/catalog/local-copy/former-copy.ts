// Keeps the previous local copy usable after a full reload, until its successor is complete. If the log has
// all events from the copy's stamp to the reload, the copy applies them and all later ones, and answers
// lookups. Otherwise it stays as it is, and answers nothing.
//
// From an activation of the keyring on, the copy takes no change, so that no later secret reaches a file that
// is clear or has a former key. It still answers the lookups that no later change concerns.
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
import { awayRetry, type ContentDeps, CopyContent } from './copy-content.ts'
import type { CopyStorage, StoredCopy } from './copy-storage.ts'

export interface FormerCopyOptions extends ContentDeps {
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

/** The cache keys, and the whole lookups, that have changed between the copy's stamp and `stamp`. */
interface Skipped {
  readonly keys: Set<string>
  readonly prefixes: Set<string>
  readonly stamp: Stamp
}

/** They take some 10 MB. */
const skippedKeysMax = 100_000

/** Bounds the changes that wait in memory while the log is read. More are read from the log, too. */
const backlogMax = 20_000

export class FormerCopy {
  readonly #options: FormerCopyOptions
  readonly #closing = new AbortController()
  #content: CopyContent | undefined
  /** Undefined once the copy is current or closed. */
  #backlog: Backlog | undefined
  #opening: PromiseWithResolvers<void> | undefined = Promise.withResolvers()
  #exists = false
  #skipped: Skipped | undefined

  /** @param prepared  resolves when the storage has no other writer */
  constructor(options: FormerCopyOptions, prepared: Promise<unknown>) {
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

  /** Answers after an activation. Returns undefined if a change since then concerns the query. */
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

  /** Takes no more changes. Resolves after the last commit. */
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
    const content = new CopyContent({ ...this.#options, storage: storage.former, onFailure }, state)
    this.#content = content
    // This turns the fill off: only events may change the former copy, never rows read from Postgres.
    await content.stop()
    for (let retries = 0; this.#backlog; ) {
      try {
        await this.#catchUp(content, this.#backlog)
      } catch (error) {
        logger.debug('log not read for the former local copy', { error })
        this.#endOpening()
        await clock.sleep(backoffMs(retries++, awayRetry, random), this.#closing.signal)
      }
    }
    this.#endOpening()
  }

  /** Events keep only those tables correct that this node knows in the same shape. */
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
    // An image that stays sealed does not tell its keys.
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
