// Lets a node restart from its local copy of the database. Keeps the receipt (the on-disk record of the
// highest log position that the node may have acknowledged) up to date, and loads the catalog from the copy
// if the previous run's receipt permits that.
import { type Clock, withTimeout } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Stamp } from '../../base/stamp.ts'
import type { AgentCatalog } from '../../catalog/agent-catalog.ts'
import { CopyUnusable } from '../../catalog/local-copy/errors.ts'
import type { LocalCopy } from '../../catalog/local-copy/local-copy.ts'
import {
  findFormatMismatch,
  findStartBlocker,
  noReceiptReason,
  type Receipt,
  type ReceiptStorage,
  type StartingNode,
} from '../../catalog/local-copy/receipt.ts'
import { type ReceiptContents, ReceiptKeeper } from '../../catalog/local-copy/receipt-keeper.ts'
import type { SavedRegistration } from '../../cluster/delivery/receipts.ts'
import { sponsoredGeneration } from '../../cluster/membership/registry.ts'
import { OtherHistory } from '../../event-log/errors.ts'
import type { LogEvent } from '../../event-log/event.ts'
import type { EventLog } from '../../event-log/event-log.ts'
import type { HistoryTime } from './history-time.ts'
import type { SponsoredStart } from './sponsored-start.ts'

export interface ResumptionOptions {
  readonly receipts: ReceiptStorage
  readonly mode: StartingNode['mode']
  /**
   * Returns the fingerprint: the versions, schemas and addresses that must match for a copy to be reused.
   * Called for each receipt, since a reload can add plugins.
   */
  readonly circumstances: () => Receipt['circumstances']
  readonly self: () => Promise<Pick<StartingNode, 'name' | 'address'>>
  readonly isDataPlane: boolean
}

export interface ResumptionDeps extends ResumptionOptions {
  readonly rejectsStale: boolean
  readonly copy: LocalCopy
  readonly log: Pick<EventLog, 'head' | 'hasBoth'>
  readonly catalog: () => Pick<AgentCatalog, 'applied' | 'loadFromCopy' | 'whenRowsRepaired'>
  /** Undefined unless this node is a data plane. */
  readonly sponsoredStart: SponsoredStart | undefined
  readonly time: HistoryTime
  readonly savedRegistration: () => SavedRegistration | undefined
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * The catalog is loaded up to `stamp` (a log position with its digest), and the node may continue with the
 * saved registration in `life`.
 */
export interface Resumed {
  readonly life: SavedRegistration
  readonly stamp: Stamp
  /**
   * Set for a data plane that writes no longer wait for, so that it needs a sponsor (a control plane that
   * vouches for it during an outage). It must be called once the node has caught up, and returns the
   * registration to use instead of `life`.
   */
  readonly seekSponsor?: () => Promise<SavedRegistration>
}

/** A disk that stalls must not keep the node from trying Postgres again. */
const inspectionLimitMs = 10_000

/** A load from the copy that takes longer counts as stalled, and the node loads from the datastore. */
const loadLimitMs = 60_000

/**
 * A node applies this many missed events within seconds. With more, it serves sooner if it loads from
 * Postgres and fills a new copy in the background.
 */
const backlogMax = 50_000

export class Resumption {
  readonly receipts: ReceiptKeeper
  readonly #deps: ResumptionDeps
  /** The stamp in the previous run's receipt, until the catalog has caught up to it. */
  #catchUpTarget: Stamp | undefined
  /** The stamp of the copy, once the catalog has loaded it. */
  #loaded: Stamp | undefined
  /** A load that has failed is not repeated. */
  #loadFailure: string | undefined
  /** Whether the copy was empty when the newest receipt was written. */
  #wasEmpty = false
  #hadName: Promise<boolean> | undefined

  constructor(deps: ResumptionDeps) {
    const { receipts: storage, copy, clock, logger } = deps
    this.#deps = deps
    const copyId = () => copy.completeId
    this.receipts = new ReceiptKeeper({ storage, copyId, contents: () => this.#contents(), clock, logger })
    copy.onCompleteId(() => this.receipts.update())
  }

  /** The stamp in the previous run's receipt, while the catalog has not reached it. */
  get catchUpTarget(): Stamp | undefined {
    return this.#catchUpTarget
  }

  /** Returns why a node that has resumed its registration may not serve; undefined if it may. */
  get blocker(): string | undefined {
    if (this.#catchUpTarget)
      return `the copy is missing changes up to change ${this.#catchUpTarget.position}, and no other node has sent them`
    if (this.#deps.rejectsStale) return 'cluster.on_stale is refuse'
    if (this.#deps.mode === 'always' || this.receipts.hasLease) return undefined
    return 'writes may no longer count this node'
  }

  /**
   * Prepares a start without the datastore. Returns the reason as text if the node may start neither from its
   * own copy nor from that of a sponsor.
   */
  async load(): Promise<Resumed | string> {
    if (this.#loadFailure) return this.#loadFailure
    const receipt = await this.#withinLimit(inspectionLimitMs, this.#inspect()).then(
      (receiptOrReason) =>
        typeof receiptOrReason === 'string' ? this.#requestSponsor(receiptOrReason) : receiptOrReason,
      describeError,
    )
    if (typeof receipt === 'string') return receipt
    const found = await this.#loadCatalog(receipt)
    if (typeof found === 'string') return found
    if (await this.#needsSponsor(receipt)) return { ...found, seekSponsor: () => this.#seekSponsor(receipt) }
    this.receipts.adopt(receipt)
    return found
  }

  /**
   * Prepares a start with the datastore, which needs no lease, and allows another name or address. Returns
   * undefined if the node must load from the datastore.
   * @throws {DatastoreAway} {DatastoreError}
   */
  async loadWithDatastore(): Promise<Resumed | undefined> {
    const { copy, circumstances, isDataPlane } = this.#deps
    // The registration that follows gives the node a name.
    if (isDataPlane) await this.#hasRunBefore()
    const receipt = await this.receipts.previous()
    if (!receipt || !this.receipts.isUntouched || this.#loadFailure) return undefined
    if (findFormatMismatch(receipt.circumstances, circumstances())) return undefined
    const state = await this.#withinLimit(inspectionLimitMs, copy.inspect([])).catch(() => undefined)
    if (state?.id !== receipt.copyId) return undefined
    // A data plane that may start from its copy needs the copy if the link fails, however far behind the log
    // it is.
    const isNeeded = isDataPlane && !(await this.#findBlocker(receipt, 'always'))
    if (!isNeeded && !(await this.#canCatchUp(state.stamp, receipt.stamp))) return undefined
    const found = await this.#withinLimit(loadLimitMs, this.#loadCatalog(receipt)).catch(describeError)
    if (typeof found === 'string') return undefined
    if (!(await this.#findBlocker(receipt, 'counted'))) this.receipts.inherit(receipt)
    return found
  }

  /**
   * Resolves once the preloaded tables equal those of Postgres, even after edits that bypassed the log. A
   * data plane fetches only what it has missed.
   * @throws the error of a read
   */
  async checkTables(): Promise<void> {
    if (!this.#deps.isDataPlane) await this.#deps.catalog().whenRowsRepaired()
  }

  /**
   * Must see all events before the copy does.
   * @throws {OtherHistory} if they pass the receipt's position in another history
   */
  check(events: readonly LogEvent[]): void {
    const target = this.#catchUpTarget
    if (!target || (events.at(-1) as LogEvent).position < target.position) return
    if (!events.some(({ position, digest }) => position === target.position && digest === target.digest))
      throw new OtherHistory()
  }

  /** Records that the catalog has applied the log up to `stamp`. */
  onApplied({ position }: Stamp): void {
    if (this.#catchUpTarget && position >= this.#catchUpTarget.position) this.#catchUpTarget = undefined
    this.receipts.onApplied()
    if (this.#wasEmpty && this.#deps.copy.rows > 0) this.receipts.update()
  }

  /** Records a load from Postgres, whose history is authoritative from now on. */
  onLoaded(): void {
    this.#catchUpTarget = undefined
  }

  async #loadCatalog({ stamp, registration, seenAt }: Receipt): Promise<Resumed | string> {
    try {
      this.#loaded ??= await this.#deps.catalog().loadFromCopy()
      this.#deps.time.advance(seenAt)
      this.#deps.time.advance(this.#deps.copy.lastChange?.at)
      if (this.#loaded.position < stamp.position) this.#catchUpTarget = stamp
      return { life: registration, stamp: this.#loaded }
    } catch (error) {
      this.#loadFailure = describeError(error)
      return this.#loadFailure
    }
  }

  async #needsSponsor(receipt: Receipt): Promise<boolean> {
    if (!this.#deps.sponsoredStart || receipt.registration.life === sponsoredGeneration) return false
    return this.#deps.mode === 'always' && (await this.#findBlocker(receipt, 'counted')) !== undefined
  }

  async #seekSponsor(previous: Receipt): Promise<SavedRegistration> {
    const { sponsoredStart, catalog, copy, time } = this.#deps
    const copyId = copy.completeId ?? previous.copyId
    const { position, digest } = this.#catchUpTarget ?? catalog().applied
    const receiptOrReason = { ...previous, copyId, stamp: { position, digest }, seenAt: time.seenAt }
    const receipt = (await sponsoredStart?.withOwnCopy(receiptOrReason)) ?? receiptOrReason
    if (catalog().applied.position < receipt.stamp.position) this.#catchUpTarget = receipt.stamp
    this.receipts.adopt(receipt)
    return receipt.registration
  }

  /** @param blocker  the reason why the node cannot start from its own copy */
  async #requestSponsor(blocker: string): Promise<Receipt | string> {
    const { sponsoredStart, rejectsStale } = this.#deps
    if (!sponsoredStart || this.#loaded) return blocker
    if (rejectsStale) return 'cluster.on_stale is refuse'
    const previous = await this.receipts.previous()
    // Without a receipt, nothing shows that the sponsor has every change that the last run has acknowledged.
    if (!previous && (await this.#hasRunBefore()))
      return `${blocker}, and a control plane sponsors it only with an empty working_dir`
    const found = (await sponsoredStart.withNewCopy(previous)) ?? blocker
    return typeof found === 'string' && found !== blocker ? `${blocker}, and ${found}` : found
  }

  #hasRunBefore(): Promise<boolean> {
    this.#hadName ??= this.#deps.self().then(({ name }) => name !== undefined)
    return this.#hadName
  }

  async #inspect(): Promise<Receipt | string> {
    const { receipts, copy, mode } = this.#deps
    // This run has begun to register, which may have ended the previous run's registration.
    if (!this.receipts.isUntouched)
      return (await this.receipts.previous())
        ? 'the database failed while this node registered'
        : noReceiptReason
    const receipt = await receipts.read()
    if (!receipt) return noReceiptReason
    const blocker = await this.#findBlocker(receipt, mode)
    if (blocker) return blocker
    return (await copy.inspect())?.id === receipt.copyId ? receipt : noReceiptReason
  }

  async #findBlocker(receipt: Receipt, mode: StartingNode['mode']): Promise<string | undefined> {
    const { self, circumstances, rejectsStale, clock } = this.#deps
    const applicant = { ...(await self()), circumstances: circumstances(), mode, rejectsStale }
    return findStartBlocker(receipt, applicant, clock.now())
  }

  /** If the log lacks the acknowledged stamp, a load from the datastore reports the lost changes. */
  async #canCatchUp(copied: Stamp, acknowledged: Stamp): Promise<boolean> {
    const { log, isDataPlane } = this.#deps
    if (!(await log.hasBoth(copied, acknowledged))) return false
    return isDataPlane || (await log.head()).position - copied.position <= backlogMax
  }

  #withinLimit<T>(limitMs: number, read: Promise<T>): Promise<T> {
    return withTimeout(this.#deps.clock, limitMs, read, () => new CopyUnusable('the disk is not responding'))
  }

  #contents(): ReceiptContents | undefined {
    const { savedRegistration, catalog, copy, circumstances, time } = this.#deps
    const registration = savedRegistration()
    if (!registration) return undefined
    const { position, digest } = this.#catchUpTarget ?? catalog().applied
    this.#wasEmpty = copy.rows === 0
    return {
      stamp: { position, digest },
      seenAt: time.seenAt,
      isEmpty: this.#wasEmpty,
      registration,
      circumstances: circumstances(),
    }
  }
}
