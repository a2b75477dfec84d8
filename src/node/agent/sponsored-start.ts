// Finds a sponsor (a control plane that vouches for it) for an unregistered data plane while the datastore is
// unreachable. The result is a receipt, the on-disk record that lets any node start from its local copy.
// sponsor.ts is the control plane's side.
import { ageMs, type Clock, readClocks } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { CopyVersion } from '../../catalog/local-copy/copy-storage.ts'
import { CopyUnusable } from '../../catalog/local-copy/errors.ts'
import type { Receipt } from '../../catalog/local-copy/receipt.ts'
import type { SavedRegistration } from '../../cluster/delivery/receipts.ts'
import { type NodeIdentity, sponsoredGeneration } from '../../cluster/membership/registry.ts'
import type { HeldPosition, RemoteSponsoring, SponsorTerms } from '../../hybrid/sponsoring.ts'
import { type CopyTransfer, requireGranted } from './copy-transfer.ts'

export interface SponsoredStartDeps {
  readonly sponsor: RemoteSponsoring
  readonly transfer: CopyTransfer
  readonly mode: SponsorTerms['mode']
  readonly circumstances: () => Receipt['circumstances']
  /** Gives this node a new name, and returns its identity. */
  readonly newIdentity: () => Promise<NodeIdentity>
  readonly clock: Clock
  readonly logger: Logger
}

/** The node tries another control plane at most this often. */
const relinkGapMs = 5000

export class SponsoredStart {
  /** Undefined unless a control plane has become the sponsor in this run. */
  sponsorName: string | undefined
  /** Why the control plane has rejected the last attempt. */
  rejection: string | undefined
  readonly #deps: SponsoredStartDeps
  #relinkedAtMs = Number.NEGATIVE_INFINITY

  constructor(deps: SponsoredStartDeps) {
    this.#deps = deps
  }

  /**
   * Downloads the control plane's local copy and requests sponsorship. Returns the new receipt, an error
   * message after a rejection, or undefined without a connection.
   * @param previous  the receipt of the previous run
   */
  async withNewCopy(previous: Receipt | undefined): Promise<Receipt | string | undefined> {
    const { sponsor, transfer, newIdentity, clock } = this.#deps
    if (transfer.isPaused) return this.rejection
    const terms = this.#termsFor(previous && heldPositionOf(previous))
    try {
      const copy = await transfer.run(requireGranted(await sponsor.offer(terms)))
      await copy.adopt()
      return await this.#accept(terms, await newIdentity(), copy)
    } catch (error) {
      this.#onFailed(error)
      if (this.rejection && clock.monotonic() - this.#relinkedAtMs >= relinkGapMs) {
        this.#relinkedAtMs = clock.monotonic()
        sponsor.tryAnother()
      }
      return this.rejection
    }
  }

  /**
   * Makes one attempt for a node that may also serve without a sponsor. Returns the receipt to go on with.
   * @param own  describes the node's copy, which has caught up as far as it can
   */
  async withOwnCopy(own: Receipt): Promise<Receipt> {
    const { sponsor, newIdentity, logger } = this.#deps
    const terms = this.#termsFor(heldPositionOf(own))
    let receipt = own
    try {
      const { stamp, isSameHistory } = requireGranted(await sponsor.offer(terms))
      // A sponsored node waits for its sponsor's position, so it must be able to get there.
      const hasEvents = async () => (await sponsor.eventsAfter(own.stamp)).events.length > 0
      if (!isSameHistory || (stamp.position > own.stamp.position && !(await hasEvents())))
        throw new CopyUnusable('this node has not caught up with it')
      const identity = await newIdentity()
      // The old generation does not belong to the new name, whatever the control plane replies.
      receipt = { ...own, registration: unregistered(identity, own.registration.credentials.id) }
      return await this.#accept(terms, identity, { id: own.copyId, stamp: own.stamp })
    } catch (error) {
      this.#onFailed(error)
      logger.warn('this node serves without a sponsor, so writes do not count it', { error })
      return receipt
    }
  }

  #termsFor(held: HeldPosition | undefined): SponsorTerms {
    const { circumstances, mode } = this.#deps
    return { circumstances: circumstances(), mode, held }
  }

  /**
   * @param identity  must have a new name. The row of an old name may have left or expired, and the sponsor
   *   could not distinguish that row from a newer registration.
   */
  async #accept(terms: SponsorTerms, identity: NodeIdentity, copy: CopyVersion): Promise<Receipt> {
    const { sponsor, clock } = this.#deps
    const requestedAt = readClocks(clock)
    const { cluster, stamp, leaseMs, name } = requireGranted(
      await sponsor.accept(terms, identity, copy.stamp),
    )
    this.sponsorName = name
    const leftMs = Math.min(leaseMs, identity.ttlSeconds * 1000) - ageMs(clock, requestedAt)
    return {
      copyId: copy.id,
      stamp,
      registration: unregistered(identity, cluster),
      writtenAt: clock.now(),
      leaseEndsAt: leftMs > 0 ? clock.now() + leftMs : null,
      circumstances: terms.circumstances,
    }
  }

  #onFailed(error: unknown): void {
    const hasLink = codeOf(error) !== 'datastore-away'
    this.rejection = hasLink
      ? `the control plane cannot sponsor this node: ${describeError(error)}`
      : undefined
  }
}

function heldPositionOf({ registration, stamp, isEmpty = false, seenAt }: Receipt): HeldPosition {
  return { cluster: registration.credentials.id, stamp, isEmpty, seenAt }
}

function unregistered({ name, address }: NodeIdentity, cluster: string): SavedRegistration {
  return { name, address, life: sponsoredGeneration, credentials: { id: cluster, secret: '' }, peers: [] }
}
