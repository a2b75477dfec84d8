// Makes data planes members and peers of a node in the mesh. Each carrier tells the mesh whom it carries, and
// calls go through the carrier.
//
// Invariant: a claim only says where to send a call. So a wrong or late one can make a write name a data
// plane as lagging, but can never make it count one that lacks the change.
import { z } from 'zod'
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { Throttle } from '../../base/throttle.ts'
import type { PushTarget } from '../delivery/change-pusher.ts'
import type { Member, MemberStatus } from '../membership/member.ts'
import type { Membership } from '../membership/membership.ts'
import type { Registration } from '../membership/roster.ts'
import type { Peer } from '../transport/transport.ts'
import type { CarriedLinks } from './carried-links.ts'
import { callAny, forwardCalls, type Receiver, RelayedCalls, relayMethods } from './relayed-calls.ts'

export interface RelayDeps {
  readonly mesh: Pick<Membership, 'peer' | 'connectedNames' | 'statusOf'>
  /** Undefined unless this node is a control plane. */
  readonly links: CarriedLinks | undefined
  /** Returns the rows of the data planes. */
  readonly registered: () => readonly Registration[]
  readonly onStatus: (member: Member) => void
  readonly clock: Clock
  readonly logger: Logger
}

/** Wire format: fields may only be added. Each notice has the whole list, so a lost one needs no repair. */
const claimsMethod = 'relay.claims'
const claims = z.array(z.object({ name: z.string().max(255), life: z.int() }))

/** Bounds the notices while many links change. A write within this time may name a new link as lagging. */
const claimGapMs = 50

interface Carrier {
  /** The last connection to it. The claims outlast that, so that writes wait while the two reconnect. */
  readonly peer: Peer
  readonly calls: RelayedCalls
  readonly claims: ReadonlyMap<string, readonly Receiver[]>
}

interface Route extends Receiver, PushTarget {}

export class Relay {
  readonly #deps: RelayDeps
  readonly #carriers = new Map<string, Carrier>()
  /** The nodes of the mesh that lack the newest claims of this one. */
  readonly #untold = new Set<string>()
  readonly #telling: Throttle
  #members: ReadonlyMap<string, Member> = new Map()

  constructor(deps: RelayDeps) {
    this.#deps = deps
    this.#telling = new Throttle(deps.clock, claimGapMs, () => this.#tell())
    deps.links?.watch(() => {
      for (const name of deps.mesh.connectedNames()) this.#untold.add(name)
      this.#telling.call()
    })
  }

  /** Returns the data planes. Those without a carrier have failed. */
  list(): Member[] {
    return [...this.#members.values()]
  }

  /** Returns undefined without a carrier, whose claim may still be on its way to a node that starts. */
  statusOf(name: string): MemberStatus | undefined {
    return this.#routesTo(name).length > 0 ? 'alive' : undefined
  }

  /** If processes of two generations use the name, only that of the row is called. */
  peer(name: string): PushTarget | undefined {
    const all = this.#routesTo(name)
    const current = all.filter(({ life }) => life === this.#members.get(name)?.life)
    const routes = current.length > 0 ? current : all
    return routes[0] && { life: routes[0].life, call: (...call) => callAny(routes, ...call) }
  }

  /** Ignores notices of other methods. An invalid message throws, which closes the connection. */
  receive(peer: Peer, method: string, params: unknown): void {
    if (method === claimsMethod) this.#onClaims(peer, claims.parse(params))
    else if (method === relayMethods.request) forwardCalls(peer, params, (to) => this.#linksOf(to))
    else if (method === relayMethods.reply) this.#carrierOn(peer)?.calls.onReply(params)
  }

  /** The connection to a node of the mesh has opened or closed. */
  onPeer(name: string): void {
    const life = this.#deps.mesh.peer(name)?.life
    if (life === undefined) return
    // A new generation may be no control plane, and would then never take the claims back.
    if (life !== this.#carriers.get(name)?.peer.life && this.#carriers.delete(name)) this.update()
    if (!this.#deps.links) return
    this.#untold.add(name)
    this.#telling.call()
  }

  /** Reports the data planes whose status has changed, after a change of rows, claims or carriers. */
  update(): void {
    const { mesh, registered, onStatus, clock, logger } = this.#deps
    for (const name of this.#carriers.keys())
      if (!mesh.peer(name) && !this.#isPresent(name)) this.#carriers.delete(name)
    const before = this.#members
    // A node that has started from its copy knows few rows.
    const claimed = this.#claims().map(({ name, life }) => ({ name, life, address: '', hasLeft: false }))
    const nodes = new Map([...claimed, ...registered()].map((node) => [node.name, node]))
    const members = [...nodes.values()].map(({ name, address, life, hasLeft }): Member => {
      const status = hasLeft ? 'left' : (this.statusOf(name) ?? 'failed')
      const known = before.get(name)
      if (known?.status === status && known.life === life && known.address === address) return known
      return { name, address, life, status, incarnation: 0, sinceMs: clock.monotonic() }
    })
    this.#members = new Map(members.map((member) => [member.name, member]))
    for (const member of members) {
      const known = before.get(member.name)
      if (member === known) continue
      if (member.status === 'failed' && known?.status === 'alive' && known.life === member.life)
        logger.warn('data plane has no carrier', { member: member.name })
      onStatus(member)
    }
  }

  stop(): void {
    this.#telling.cancel()
  }

  #claims(): Receiver[] {
    const others = [...this.#carriers.values()].flatMap(({ claims }) => [...claims.values()].flat())
    return [...(this.#deps.links?.all() ?? []), ...others]
  }

  #routesTo(name: string): Route[] {
    const routes: Route[] = [...(this.#deps.links?.named(name) ?? [])]
    for (const [carrier, { claims, calls }] of this.#carriers) {
      for (const claim of claims.get(name) ?? [])
        if (this.#isPresent(carrier)) routes.push({ ...claim, call: (...call) => calls.call(claim, ...call) })
    }
    return routes
  }

  #linksOf({ name, life }: Receiver): readonly PushTarget[] {
    return this.#deps.links?.named(name).filter((link) => link.life === life) ?? []
  }

  #isPresent(carrier: string): boolean {
    const status = this.#deps.mesh.statusOf(carrier)
    return status === 'alive' || status === 'leaving'
  }

  #carrierOn(peer: Peer): Carrier | undefined {
    const carrier = this.#carriers.get(peer.name)
    return carrier?.peer === peer ? carrier : undefined
  }

  #onClaims(peer: Peer, claimed: readonly Receiver[]): void {
    const calls = this.#carrierOn(peer)?.calls ?? new RelayedCalls(peer, this.#deps.clock)
    this.#carriers.set(peer.name, { peer, calls, claims: Map.groupBy(claimed, ({ name }) => name) })
    this.update()
  }

  #tell(): void {
    const { mesh, links } = this.#deps
    const own = links?.all().map(({ name, life }) => ({ name, life }))
    for (const name of this.#untold)
      if (mesh.peer(name)?.notify(claimsMethod, own) !== false) this.#untold.delete(name)
    if (this.#untold.size > 0) this.#telling.call()
    this.update()
  }
}
