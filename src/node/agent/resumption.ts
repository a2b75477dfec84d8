// Keeps the receipt up to date, and loads the catalog from the local copy if the receipt of the last run
// permits that.
import { type Clock, withTimeout } from '../../base/clock.ts'
import { describeError } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Stamp } from '../../base/stamp.ts'
import type { AgentCatalog } from '../../catalog/agent-catalog.ts'
import { CopyUnusable } from '../../catalog/local-copy/errors.ts'
import type { LocalCopy } from '../../catalog/local-copy/local-copy.ts'
import {
  type Applicant,
  findLeaseProblem,
  findObstacle,
  noReceipt,
  type Receipt,
  type ReceiptStorage,
} from '../../catalog/local-copy/receipt.ts'
import { type ReceiptContents, ReceiptKeeper } from '../../catalog/local-copy/receipt-keeper.ts'
import type { SavedLife } from '../../cluster/delivery/receipts.ts'
import { OtherHistory } from '../../event-log/errors.ts'
import type { LogEvent } from '../../event-log/event.ts'

export interface ResumptionOptions {
  readonly receipts: ReceiptStorage
  readonly mode: Applicant['mode']
  /** Called for each receipt, since a reload can bring plugins. */
  readonly circumstances: () => Receipt['circumstances']
  readonly self: () => Promise<Pick<Applicant, 'name' | 'address'>>
}

export interface ResumptionDeps extends ResumptionOptions {
  readonly refusesStale: boolean
  readonly copy: LocalCopy
  readonly catalog: () => Pick<AgentCatalog, 'applied' | 'loadFromCopy'>
  readonly savedLife: () => SavedLife | undefined
  readonly clock: Clock
  readonly logger: Logger
}

/** The catalog is loaded up to `stamp`, and the node may go on with `life`. */
export interface Resumed {
  readonly life: SavedLife
  readonly stamp: Stamp
}

type Rules = Pick<Applicant, 'mode' | 'refusesStale'>

/** A disk that stalls must not keep the node from asking Postgres again. */
const inspectionLimitMs = 10_000

export class Resumption {
  readonly receipts: ReceiptKeeper
  readonly #deps: ResumptionDeps
  /** The stamp of the last run's receipt, until the catalog has reached it. */
  #owed: Stamp | undefined
  /** The stamp of the copy, once the catalog has loaded it. */
  #loaded: Stamp | undefined
  /** A load that has failed is not repeated. */
  #loadFailure: string | undefined
  /** As in the newest receipt. */
  #wasEmpty = false

  constructor(deps: ResumptionDeps) {
    const { receipts: storage, copy, clock, logger } = deps
    this.#deps = deps
    const copyId = () => copy.completeId
    this.receipts = new ReceiptKeeper({ storage, copyId, contents: () => this.#contents(), clock, logger })
    copy.onCompleteId(() => this.receipts.update())
  }

  /** The stamp of the last run's receipt, while the catalog has not reached it. */
  get owed(): Stamp | undefined {
    return this.#owed
  }

  /** Returns why a node that has resumed its life may not serve; undefined if it may. */
  get obstacle(): string | undefined {
    if (this.#owed)
      return `the copy lacks changes up to change ${this.#owed.position}, and no other node has sent them`
    if (this.#deps.refusesStale) return 'cluster.on_stale is refuse'
    if (this.#deps.mode === 'always' || this.receipts.hasLease) return undefined
    return 'writes may no longer count this node'
  }

  /**
   * Prepares a start without the datastore. Returns the reason as text if the node may not start from its
   * copy.
   */
  async load(): Promise<Resumed | string> {
    const { mode, refusesStale } = this.#deps
    const found = await this.#load({ mode, refusesStale })
    if (typeof found !== 'string') this.receipts.adopt(found.receipt)
    return found
  }

  /**
   * Prepares a data plane's start with the datastore, which needs no lease. Returns undefined if the node
   * must load from the datastore.
   */
  async loadKept(): Promise<Resumed | undefined> {
    const { copy, refusesStale, clock } = this.#deps
    if (!copy.isKept) return undefined
    const found = await this.#load({ mode: 'always', refusesStale: false })
    if (typeof found === 'string') return undefined
    if (!refusesStale && !findLeaseProblem(found.receipt, clock.now())) this.receipts.inherit(found.receipt)
    return found
  }

  /**
   * Must see all events before the copy does.
   * @throws {OtherHistory} if they pass the receipt's position in another history
   */
  check(events: readonly LogEvent[]): void {
    const owed = this.#owed
    if (!owed || (events.at(-1) as LogEvent).position < owed.position) return
    if (!events.some(({ position, digest }) => position === owed.position && digest === owed.digest))
      throw new OtherHistory()
  }

  /** Records that the catalog has applied the log up to `stamp`. */
  onApplied({ position }: Stamp): void {
    if (this.#owed && position >= this.#owed.position) this.#owed = undefined
    this.receipts.onApplied()
    if (this.#wasEmpty && this.#deps.copy.rows > 0) this.receipts.update()
  }

  /** Records a load from Postgres, whose history counts from now on. */
  onLoaded(): void {
    this.#owed = undefined
  }

  async #load(rules: Rules): Promise<(Resumed & { readonly receipt: Receipt }) | string> {
    const { catalog, clock } = this.#deps
    if (this.#loadFailure) return this.#loadFailure
    const late = () => new CopyUnusable('the disk does not answer')
    const receipt = await withTimeout(clock, inspectionLimitMs, this.#inspect(rules), late).catch(
      describeError,
    )
    if (typeof receipt === 'string') return receipt
    try {
      this.#loaded ??= await catalog().loadFromCopy()
      if (this.#loaded.position < receipt.stamp.position) this.#owed = receipt.stamp
      return { life: receipt.registration, stamp: this.#loaded, receipt }
    } catch (error) {
      this.#loadFailure = describeError(error)
      return this.#loadFailure
    }
  }

  async #inspect(rules: Rules): Promise<Receipt | string> {
    const { receipts, copy, self, circumstances, clock } = this.#deps
    // This run has begun to register, which may have ended the last run's life.
    if (!this.receipts.isUntouched)
      return (await this.receipts.former()) ? 'the database failed while this node registered' : noReceipt
    const receipt = await receipts.read()
    if (!receipt) return noReceipt
    const applicant = { ...(await self()), circumstances: circumstances(), ...rules }
    const obstacle = findObstacle(receipt, applicant, clock.now())
    if (obstacle) return obstacle
    return (await copy.inspect())?.id === receipt.copyId ? receipt : noReceipt
  }

  #contents(): ReceiptContents | undefined {
    const { savedLife, catalog, copy, circumstances } = this.#deps
    const registration = savedLife()
    if (!registration) return undefined
    const { position, digest } = this.#owed ?? catalog().applied
    this.#wasEmpty = copy.rows === 0
    return {
      stamp: { position, digest },
      isEmpty: this.#wasEmpty,
      registration,
      circumstances: circumstances(),
    }
  }
}
