// Announces to the mesh (the nodes with a Postgres connection) which data planes are linked to this control
// plane, or sponsored by it. The wire format calls these links "claims".
//
// A notice can be lost undetected, when two nodes dial each other and one connection is dropped. So the
// digest of the list is repeated, and a node that has a different digest requests the list.
import { hash } from 'node:crypto'
import { z } from 'zod'
import type { Clock, Timer } from '../../base/clock.ts'
import { Throttle } from '../../base/throttle.ts'
import type { Membership } from '../membership/membership.ts'
import type { DataPlaneLinks } from './data-plane-links.ts'

/** Wire format: entries and fields may only be added. */
export const linkListMethods = { tell: 'relay.claims', ask: 'relay.ask' }
export const linkListSchema = z.object({
  digest: z.string().max(64),
  /** All linked data planes, each with its generation (`life`). Omitted when only the digest is repeated. */
  claims: z.array(z.object({ name: z.string().max(255), life: z.int() })).optional(),
  /**
   * The data planes that the node sponsors but that are not linked to it. Nothing else shows that they may
   * serve.
   */
  unlinked: z.array(z.string().max(255)).optional(),
})
export type LinkList = z.infer<typeof linkListSchema>

export interface LinkAnnouncerDeps {
  readonly mesh: Pick<Membership, 'peer' | 'connectedNames'>
  readonly links: DataPlaneLinks
  readonly sponsored: () => readonly { readonly name: string }[]
  /** Called after each round of notices with the list. */
  readonly onAnnounced: () => void
  readonly clock: Clock
}

/**
 * Bounds the notices while many links change. A write within this time may list a newly linked data plane as
 * lagging.
 */
const announceGapMs = 50
/** A lost notice makes writes list data planes as lagging for this long at most. */
const repetitionMs = 1000

export class LinkAnnouncer {
  readonly #deps: LinkAnnouncerDeps
  /** The nodes of the mesh that lack the newest list. */
  readonly #pendingNodes = new Set<string>()
  readonly #throttle: Throttle
  #repetition: Timer | undefined
  #isStopped = false

  constructor(deps: LinkAnnouncerDeps) {
    this.#deps = deps
    this.#throttle = new Throttle(deps.clock, announceGapMs, () => this.#announcePending())
    deps.links.watch(() => this.announceTo(...deps.mesh.connectedNames()))
  }

  announceTo(...names: readonly string[]): void {
    for (const name of names) this.#pendingNodes.add(name)
    if (!this.#isStopped) this.#throttle.call()
  }

  stop(): void {
    this.#isStopped = true
    this.#throttle.cancel()
    this.#repetition?.cancel()
  }

  #announcePending(): void {
    const { mesh, links, sponsored, onAnnounced } = this.#deps
    const claims = links.all().map(({ name, life }) => ({ name, life }))
    const unlinked = sponsored().flatMap(({ name }) => (links.named(name).length > 0 ? [] : name))
    const digest = hash('sha256', JSON.stringify([claims, unlinked]))
    for (const name of this.#pendingNodes)
      mesh.peer(name)?.notify(linkListMethods.tell, { digest, claims, unlinked })
    this.#pendingNodes.clear()
    this.#repeatLater(digest)
    onAnnounced()
  }

  #repeatLater(digest: string): void {
    const { mesh, clock } = this.#deps
    this.#repetition?.cancel()
    this.#repetition = clock.after(repetitionMs, () => {
      for (const name of mesh.connectedNames()) mesh.peer(name)?.notify(linkListMethods.tell, { digest })
      this.#repeatLater(digest)
    })
  }
}
