// Fetches the local copy of a data plane's control plane while the datastore is away: for a start without a
// usable copy, and whenever the events that the node lacks are not available. sponsor.ts is the other side.
import type { Clock } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import type { Keyring } from '../../base/keyring.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Position, Stamp } from '../../base/stamp.ts'
import type { CopyVersion } from '../../catalog/local-copy/copy-storage.ts'
import { CopyKeyMissing, CopyUnusable } from '../../catalog/local-copy/errors.ts'
import type { LocalCopy } from '../../catalog/local-copy/local-copy.ts'
import type { Receipt } from '../../catalog/local-copy/receipt.ts'
import type { HeldPosition, RemoteSponsoring, SponsorOffer } from '../../hybrid/sponsoring.ts'
import type { Table } from '../../model/tables/define.ts'
import { HistoryTime } from './history-time.ts'

export interface CopyTransferDeps {
  readonly sponsor: RemoteSponsoring
  readonly copy: Pick<LocalCopy, 'receive' | 'adopt'>
  readonly entities: () => readonly Table[]
  /** Returns position -1 before the first load. */
  readonly applied: () => Stamp
  readonly circumstances: () => Receipt['circumstances']
  readonly time: HistoryTime
  readonly keyring: Keyring
  readonly clock: Clock
  readonly logger: Logger
}

export interface ReceivedCopy extends CopyVersion {
  /** See `LocalCopy.adopt`. */
  adopt(): Promise<void>
}

/** A transfer begins at least this long after the start of the last one. */
const transferGapMs = 5000

export class CopyTransfer {
  /** Awaited before each transfer, which can take minutes. */
  onTransfer: (() => Promise<void>) | undefined
  readonly #deps: CopyTransferDeps
  #begunAtMs = Number.NEGATIVE_INFINITY
  #isRunning = false
  #refusal: { readonly reason: string; readonly position: Position } | undefined

  constructor(deps: CopyTransferDeps) {
    const { sponsor, applied } = deps
    this.#deps = deps
    sponsor.seekAhead((position) => !this.#isRunning && isLoadedBefore(applied(), position))
  }

  /** True if the last transfer is too recent for another one. */
  get isPaused(): boolean {
    return this.#deps.clock.monotonic() - this.#begunAtMs < transferGapMs
  }

  /** Why this node stays behind its control plane during an outage; undefined if it does not. */
  get obstacle(): string | undefined {
    const { reason, position = 0 } = this.#refusal ?? {}
    return isLoadedBefore(this.#deps.applied(), position) ? reason : undefined
  }

  /**
   * Returns the control plane's copy if that is ahead of `held`, and no events lead there. Never rejects.
   * @param canApply  see `Subscriber.fetchSnapshot`
   */
  async catchUp(held: HeldPosition, canApply: boolean): Promise<ReceivedCopy | undefined> {
    const { sponsor, circumstances } = this.#deps
    if (this.isPaused) return undefined
    const { events, applied } = await sponsor
      .eventsAfter(this.#deps.applied())
      .catch(() => ({ events: [], applied: 0 }))
    if (applied <= this.#deps.applied().position || (canApply && events.length > 0)) {
      this.#refusal = undefined
      return undefined
    }
    try {
      // The node goes on under its own registration, so the control plane's lease does not matter.
      return await this.run(
        granted(await sponsor.offer({ circumstances: circumstances(), mode: 'always', held })),
      )
    } catch (error) {
      this.#onRefused(error, applied)
      return undefined
    }
  }

  /** @throws {CopyUnusable} or the error of the storage */
  async run({ stamp, keyId, purged, seenAt, isSameHistory }: SponsorOffer): Promise<ReceivedCopy> {
    const { sponsor, copy, entities, keyring, time, clock, logger } = this.#deps
    if (keyId !== undefined && !keyring.find(keyId)) throw new CopyKeyMissing(keyId)
    await this.onTransfer?.()
    logger.info("transferring the control plane's local copy", { position: stamp.position })
    this.#begunAtMs = clock.monotonic()
    this.#isRunning = true
    const receivedTime = new HistoryTime()
    receivedTime.advance(seenAt)
    try {
      const version = await copy.receive({
        entities: entities(),
        stamp,
        keyId,
        purged,
        page: async (entity, page) => granted(await sponsor.page(entity, page)),
        async eventsAfter(applied) {
          const { events } = await sponsor.eventsAfter(applied)
          receivedTime.onEvents(events)
          return events
        },
      })
      return {
        ...version,
        adopt: () => copy.adopt(isSameHistory).then(() => time.advance(receivedTime.seenAt)),
      }
    } finally {
      this.#isRunning = false
    }
  }

  #onRefused(error: unknown, position: Position): void {
    if (codeOf(error) === 'datastore-away') return
    const reason = `the control plane cannot send its copy: ${describeError(error)}`
    if (reason !== this.obstacle)
      this.#deps.logger.warn('this node is behind its control plane', { reason, position })
    this.#refusal = { reason, position }
  }
}

/** @throws {CopyUnusable} if the answer is a refusal */
export function granted<T>(answer: T | string): T {
  if (typeof answer === 'string') throw new CopyUnusable(answer)
  return answer
}

function isLoadedBefore(applied: Stamp, position: Position): boolean {
  return applied.position >= 0 && applied.position < position
}
