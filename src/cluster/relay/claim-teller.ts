// Tells the mesh which data planes this node carries or sponsors.
//
// A notice can be lost unseen, when two nodes dial each other and one connection gives way. So the digest of
// the claims is repeated, and a node that knows another one asks for the list.
import { hash } from 'node:crypto'
import { z } from 'zod'
import type { Clock, Timer } from '../../base/clock.ts'
import { Throttle } from '../../base/throttle.ts'
import type { Membership } from '../membership/membership.ts'
import type { CarriedLinks } from './carried-links.ts'

/** Wire format: entries and fields may only be added. */
export const claimMethods = { tell: 'relay.claims', ask: 'relay.ask' }
export const toldClaims = z.object({
  digest: z.string().max(64),
  /** All claims of the node, or nothing in a repetition. */
  claims: z.array(z.object({ name: z.string().max(255), life: z.int() })).optional(),
  /** The data planes that the node sponsors and does not carry. Nothing else shows that they may serve. */
  unlinked: z.array(z.string().max(255)).optional(),
})
export type Claims = z.infer<typeof toldClaims>

export interface ClaimTellerDeps {
  readonly mesh: Pick<Membership, 'peer' | 'connectedNames'>
  readonly links: CarriedLinks
  readonly sponsored: () => readonly { readonly name: string }[]
  /** Called after each round of notices with the list. */
  readonly onTold: () => void
  readonly clock: Clock
}

/** Bounds the notices while many links change. A write within this time may name a new link as lagging. */
const claimGapMs = 50
/** A lost notice makes writes name data planes for this long at most. */
const repetitionMs = 1000

export class ClaimTeller {
  readonly #deps: ClaimTellerDeps
  /** The nodes of the mesh that lack the newest claims. */
  readonly #untold = new Set<string>()
  readonly #telling: Throttle
  #repetition: Timer | undefined
  #isStopped = false

  constructor(deps: ClaimTellerDeps) {
    this.#deps = deps
    this.#telling = new Throttle(deps.clock, claimGapMs, () => this.#tellUntold())
    deps.links.watch(() => this.tell(...deps.mesh.connectedNames()))
  }

  tell(...names: readonly string[]): void {
    for (const name of names) this.#untold.add(name)
    if (!this.#isStopped) this.#telling.call()
  }

  stop(): void {
    this.#isStopped = true
    this.#telling.cancel()
    this.#repetition?.cancel()
  }

  #tellUntold(): void {
    const { mesh, links, sponsored, onTold } = this.#deps
    const claims = links.all().map(({ name, life }) => ({ name, life }))
    const unlinked = sponsored().flatMap(({ name }) => (links.named(name).length > 0 ? [] : name))
    const digest = hash('sha256', JSON.stringify([claims, unlinked]))
    for (const name of this.#untold) mesh.peer(name)?.notify(claimMethods.tell, { digest, claims, unlinked })
    this.#untold.clear()
    this.#repeatLater(digest)
    onTold()
  }

  #repeatLater(digest: string): void {
    const { mesh, clock } = this.#deps
    this.#repetition?.cancel()
    this.#repetition = clock.after(repetitionMs, () => {
      for (const name of mesh.connectedNames()) mesh.peer(name)?.notify(claimMethods.tell, { digest })
      this.#repeatLater(digest)
    })
  }
}
