// Lets a data plane fetch its control plane's local copy (the copy of all rows on disk) while the datastore
// is unreachable: at startup without a usable copy, and whenever the events that the node lacks are not
// available. The control plane is then its sponsor; sponsor.ts is that side.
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
  /** Returns the fingerprint that must match for a copy to be reused: role, datastore and custom plugins. */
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
  #rejection: { readonly reason: string; readonly position: Position } | undefined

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
  get lagReason(): string | undefined {
    const { reason, position = 0 } = this.#rejection ?? {}
    return isLoadedBefore(this.#deps.applied(), position) ? reason : undefined
  }

  /**
   * Returns the control plane's copy if that is ahead of `held`, and the missing events are not available.
   * Never rejects.
   * @param canApply  see `Subscriber.fetchSnapshot`
   */
  async catchUp(held: HeldPosition, canApply: boolean): Promise<ReceivedCopy | undefined> {
    const { sponsor, circumstances } = this.#deps
    if (this.isPaused) return undefined
    const { events, applied } = await sponsor
      .eventsAfter(this.#deps.applied())
      .catch(() => ({ events: [], applied: 0 }))
    if (applied <= this.#deps.applied().position || (canApply && events.length > 0)) {
      this.#rejection = undefined
      return undefined
    }
    try {
      // The node continues under its own registration, so the control plane's lease does not matter.
      return await this.run(
        requireGranted(await sponsor.offer({ circumstances: circumstances(), mode: 'always', held })),
      )
    } catch (error) {
      this.#onRejected(error, applied)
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
        page: async (entity, page) => requireGranted(await sponsor.page(entity, page)),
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

  #onRejected(error: unknown, position: Position): void {
    if (codeOf(error) === 'datastore-away') return
    const reason = `the control plane cannot send its copy: ${describeError(error)}`
    if (reason !== this.lagReason)
      this.#deps.logger.warn('this node is behind its control plane', { reason, position })
    this.#rejection = { reason, position }
  }
}

/** @throws {CopyUnusable} if the reply is a rejection, which is a string with the reason */
export function requireGranted<T>(reply: T | string): T {
  if (typeof reply === 'string') throw new CopyUnusable(reply)
  return reply
}

function isLoadedBefore(applied: Stamp, position: Position): boolean {
  return applied.position >= 0 && applied.position < position
}
