// Gets a data plane a copy and a receipt from its control plane while the datastore is away. From there on it
// starts like any node from its own copy. sponsor.ts is the other side.
import { ageMs, type Clock, readClocks } from '../../base/clock.ts'
import { codeOf, describeError } from '../../base/errors.ts'
import type { Keyring } from '../../base/keyring.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { CopyVersion } from '../../catalog/local-copy/copy-storage.ts'
import { CopyKeyMissing, CopyUnusable } from '../../catalog/local-copy/errors.ts'
import type { LocalCopy } from '../../catalog/local-copy/local-copy.ts'
import type { Receipt } from '../../catalog/local-copy/receipt.ts'
import { type NodeIdentity, sponsoredLife } from '../../cluster/membership/registry.ts'
import type { RemoteSponsoring, SponsorOffer, SponsorTerms } from '../../hybrid/sponsoring.ts'
import type { Table } from '../../model/tables/define.ts'

export interface SponsoredStartDeps {
  readonly sponsor: RemoteSponsoring
  readonly copy: Pick<LocalCopy, 'seed'>
  readonly entities: readonly Table[]
  readonly keyring: Keyring
  readonly mode: SponsorTerms['mode']
  readonly circumstances: () => Receipt['circumstances']
  /** Gives this node a new name, and returns its identity. */
  readonly newIdentity: () => Promise<NodeIdentity>
  readonly clock: Clock
  readonly logger: Logger
}

/** The node tries another control plane, and repeats a transfer, at most this often. */
const retryGapMs = 5000

export class SponsoredStart {
  /** Undefined unless a control plane has become the sponsor in this run. */
  sponsorName: string | undefined
  /** Awaited before each transfer, which can take minutes. */
  onTransfer: (() => Promise<void>) | undefined
  readonly #deps: SponsoredStartDeps
  #transferredAtMs: number | undefined
  #refusal: string | undefined
  #relinkedAtMs = Number.NEGATIVE_INFINITY

  constructor(deps: SponsoredStartDeps) {
    this.#deps = deps
  }

  /** True once a transfer has begun. The copy of the last run cannot be loaded any more. */
  get hasBegun(): boolean {
    return this.#transferredAtMs !== undefined
  }

  /**
   * Returns a receipt for the new copy, the reason why there is none, or undefined without a link.
   * @param former  the receipt of the last run
   */
  async run(former: Receipt | undefined): Promise<Receipt | string | undefined> {
    const { sponsor, mode, circumstances, clock } = this.#deps
    if (clock.monotonic() - (this.#transferredAtMs ?? Number.NEGATIVE_INFINITY) < retryGapMs)
      return this.#refusal
    this.#refusal = undefined
    const held = former && {
      cluster: former.registration.credentials.id,
      stamp: former.stamp,
      isEmpty: former.isEmpty ?? false,
    }
    try {
      return await this.#obtain({ circumstances: circumstances(), mode, held })
    } catch (error) {
      if (codeOf(error) === 'datastore-away') return undefined
      if (clock.monotonic() - this.#relinkedAtMs >= retryGapMs) {
        this.#relinkedAtMs = clock.monotonic()
        sponsor.tryAnother()
      }
      this.#refusal = `the control plane cannot sponsor this node: ${describeError(error)}`
      return this.#refusal
    }
  }

  async #obtain(terms: SponsorTerms): Promise<Receipt> {
    const { sponsor, newIdentity, clock } = this.#deps
    const copy = await this.#transfer(granted(await sponsor.offer(terms)))
    // A row with an old name may have left or expired, and the sponsor could not tell it from a newer one.
    const identity = await newIdentity()
    const askedAt = readClocks(clock)
    const { cluster, stamp, leaseMs, ...offer } = granted(await sponsor.accept(terms, identity, copy.stamp))
    this.sponsorName = offer.name
    const leftMs = Math.min(leaseMs, identity.ttlSeconds * 1000) - ageMs(clock, askedAt)
    const { name, address } = identity
    return {
      copyId: copy.id,
      stamp,
      registration: {
        name,
        address,
        life: sponsoredLife,
        credentials: { id: cluster, secret: '' },
        peers: [],
      },
      writtenAt: clock.now(),
      leaseEndsAt: leftMs > 0 ? clock.now() + leftMs : null,
      circumstances: terms.circumstances,
    }
  }

  async #transfer({ stamp, keyId }: SponsorOffer): Promise<CopyVersion> {
    const { sponsor, copy, entities, keyring, clock, logger } = this.#deps
    if (keyId !== undefined && !keyring.find(keyId)) throw new CopyKeyMissing(keyId)
    await this.onTransfer?.()
    logger.info("transferring the control plane's local copy", { position: stamp.position })
    this.#transferredAtMs = clock.monotonic()
    return copy.seed({
      entities,
      stamp,
      keyId,
      page: async (entity, page) => granted(await sponsor.page(entity, page)),
      eventsAfter: (applied) => sponsor.eventsAfter(applied),
    })
  }
}

function granted<T>(answer: T | string): T {
  if (typeof answer === 'string') throw new CopyUnusable(answer)
  return answer
}
