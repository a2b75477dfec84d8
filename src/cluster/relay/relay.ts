// Makes data planes members and peers of a node in the mesh. Each carrier tells the mesh whom it carries, and
// calls go through the carrier.
//
// Invariant: a claim only says where to send a call. So a wrong or late one can make a write name a data
// plane as lagging, but can never make it count one that lacks the change.
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { memoize } from '../../base/memoize.ts'
import { RpcClosed } from '../../base/rpc/errors.ts'
import type { Position } from '../../base/stamp.ts'
import type { PushTarget } from '../delivery/change-pusher.ts'
import type { Member, MemberStatus } from '../membership/member.ts'
import type { Membership } from '../membership/membership.ts'
import { type NodeIdentity, sponsoredLife } from '../membership/registry.ts'
import type { Registration } from '../membership/roster.ts'
import type { Peer } from '../transport/transport.ts'
import type { CarriedLinks } from './carried-links.ts'
import { type Claims, ClaimTeller, claimMethods, toldClaims } from './claim-teller.ts'
import { callAny, forwardCalls, type Receiver, RelayedCalls, relayMethods } from './relayed-calls.ts'

export interface RelayDeps {
  readonly mesh: Pick<Membership, 'peer' | 'connectedNames' | 'statusOf'>
  /** Undefined unless this node is a control plane. */
  readonly links: CarriedLinks | undefined
  /** Returns the rows of the data planes. */
  readonly registered: () => readonly Registration[]
  /** Returns the data planes that this node sponsors, and that have no row yet. */
  readonly sponsored: () => readonly NodeIdentity[]
  readonly onStatus: (member: Member) => void
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * The last claims of another node. They outlast the connection, so that writes wait while the two reconnect.
 */
interface Carrier {
  readonly life: Position
  readonly digest: string
  readonly claims: ReadonlyMap<string, readonly Receiver[]>
  readonly unlinked: readonly string[]
}

interface Route extends Receiver, PushTarget {}

export class Relay {
  readonly #deps: RelayDeps
  readonly #carriers = new Map<string, Carrier>()
  readonly #callsOn = memoize((peer: Peer) => new RelayedCalls(peer, this.#deps.clock))
  /** Undefined unless this node is a control plane. */
  readonly #teller: ClaimTeller | undefined
  #members: ReadonlyMap<string, Member> = new Map()

  constructor(deps: RelayDeps) {
    const { mesh, links, sponsored, clock } = deps
    this.#deps = deps
    this.#teller = links && new ClaimTeller({ mesh, links, sponsored, onTold: () => this.update(), clock })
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
    if (method === claimMethods.tell) this.#onClaims(peer, toldClaims.parse(params))
    else if (method === claimMethods.ask) this.#teller?.tell(peer.name)
    else if (method === relayMethods.request) forwardCalls(peer, params, (to) => this.#linksOf(to))
    else if (method === relayMethods.reply) this.#callsOn(peer).onReply(params)
  }

  /** The connection to a node of the mesh has opened or closed. */
  onPeer(name: string): void {
    const life = this.#deps.mesh.peer(name)?.life
    if (life === undefined) return
    // A new generation may be no control plane, and would then never take the claims back.
    if (life !== this.#carriers.get(name)?.life && this.#carriers.delete(name)) this.update()
    this.#teller?.tell(name)
  }

  onSponsoredChanged(): void {
    this.#teller?.tell(...this.#deps.mesh.connectedNames())
    this.update()
  }

  /** Reports the data planes whose status has changed, after a change of rows, claims or carriers. */
  update(): void {
    const { mesh, registered, onStatus, clock, logger } = this.#deps
    for (const name of this.#carriers.keys())
      if (!mesh.peer(name) && !this.#isPresent(name)) this.#carriers.delete(name)
    const before = this.#members
    // A node that has started from its copy knows few rows.
    const claimed = this.#claims().map(({ name, life }) => ({ name, life, address: '', hasLeft: false }))
    const nodes = new Map([...claimed, ...this.#sponsored(), ...registered()].map((one) => [one.name, one]))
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
    this.#teller?.stop()
  }

  /** Without a row or a link, these are members all the same, so that a question to all names them. */
  #sponsored() {
    const others = [...this.#carriers.values()].flatMap(({ unlinked }) => unlinked)
    const all = [...others.map((name) => ({ name, address: '' })), ...this.#deps.sponsored()]
    return all.map(({ name, address }) => ({ name, address, life: sponsoredLife, hasLeft: false }))
  }

  #claims(): Receiver[] {
    const others = [...this.#carriers.values()].flatMap(({ claims }) => [...claims.values()].flat())
    return [...(this.#deps.links?.all() ?? []), ...others]
  }

  #routesTo(name: string): Route[] {
    const routes: Route[] = [...(this.#deps.links?.named(name) ?? [])]
    for (const [carrier, { claims }] of this.#carriers) {
      for (const claim of claims.get(name) ?? [])
        if (this.#isPresent(carrier))
          routes.push({ ...claim, call: (...call) => this.#call(carrier, claim, ...call) })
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

  #call(carrier: string, ...call: Parameters<RelayedCalls['call']>): Promise<unknown> {
    const peer = this.#deps.mesh.peer(carrier)
    return peer ? this.#callsOn(peer).call(...call) : Promise.reject(new RpcClosed())
  }

  #onClaims(peer: Peer, { digest, claims, unlinked = [] }: Claims): void {
    if (claims) {
      this.#carriers.set(peer.name, {
        life: peer.life,
        digest,
        claims: Map.groupBy(claims, ({ name }) => name),
        unlinked,
      })
      this.update()
    } else if (digest !== this.#carriers.get(peer.name)?.digest) peer.notify(claimMethods.ask, null)
  }
}
