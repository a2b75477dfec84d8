// Lets a node in the mesh treat data planes as members and peers. Each control plane announces which data
// planes are linked to it (the wire format calls these "claims"), and calls are relayed through that control
// plane. `life` is the generation of a registration.
//
// Invariant: an announcement only determines where a call is sent. So a wrong or late one can make a write
// list a data plane as lagging, but can never make it count one that lacks the change.
import type { Clock } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { memoize } from '../../base/memoize.ts'
import { RpcClosed } from '../../base/rpc/errors.ts'
import type { Position } from '../../base/stamp.ts'
import type { PushTarget } from '../delivery/change-pusher.ts'
import type { Member, MemberStatus } from '../membership/member.ts'
import type { Membership } from '../membership/membership.ts'
import { type NodeIdentity, sponsoredGeneration } from '../membership/registry.ts'
import type { Registration } from '../membership/roster.ts'
import type { Peer } from '../transport/transport.ts'
import type { DataPlaneLinks } from './data-plane-links.ts'
import { LinkAnnouncer, type LinkList, linkListMethods, linkListSchema } from './link-announcer.ts'
import { callAny, forwardCalls, type Receiver, RelayedCalls, relayMethods } from './relayed-calls.ts'

export interface RelayDeps {
  readonly mesh: Pick<Membership, 'peer' | 'connectedNames' | 'statusOf'>
  /** Undefined unless this node is a control plane. */
  readonly links: DataPlaneLinks | undefined
  /** Returns the rows of the data planes. */
  readonly registered: () => readonly Registration[]
  /** Returns the data planes that this node sponsors, and that have no row yet. */
  readonly sponsored: () => readonly NodeIdentity[]
  readonly onStatus: (member: Member) => void
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * The links that another control plane last announced. They outlast the connection, so that writes wait while
 * the two reconnect.
 */
interface ControlPlaneLinks {
  readonly life: Position
  readonly digest: string
  readonly claims: ReadonlyMap<string, readonly Receiver[]>
  readonly unlinked: readonly string[]
}

interface Route extends Receiver, PushTarget {}

export class Relay {
  readonly #deps: RelayDeps
  readonly #controlPlanes = new Map<string, ControlPlaneLinks>()
  readonly #callsOn = memoize((peer: Peer) => new RelayedCalls(peer, this.#deps.clock))
  /** Undefined unless this node is a control plane. */
  readonly #announcer: LinkAnnouncer | undefined
  #members: ReadonlyMap<string, Member> = new Map()

  constructor(deps: RelayDeps) {
    const { mesh, links, sponsored, clock } = deps
    this.#deps = deps
    this.#announcer =
      links && new LinkAnnouncer({ mesh, links, sponsored, onAnnounced: () => this.update(), clock })
  }

  /** Returns the data planes. Those without a control plane have failed. */
  list(): Member[] {
    return [...this.#members.values()]
  }

  /**
   * Returns undefined without a known control plane, since the announcement may not have reached a starting
   * node yet.
   */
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
    if (method === linkListMethods.tell) this.#onLinkList(peer, linkListSchema.parse(params))
    else if (method === linkListMethods.ask) this.#announcer?.announceTo(peer.name)
    else if (method === relayMethods.request) forwardCalls(peer, params, (to) => this.#linksOf(to))
    else if (method === relayMethods.reply) this.#callsOn(peer).onReply(params)
  }

  /** The connection to a node of the mesh has opened or closed. */
  onPeer(name: string): void {
    const life = this.#deps.mesh.peer(name)?.life
    if (life === undefined) return
    // The new generation may not be a control plane, and would then never withdraw the old announcement.
    if (life !== this.#controlPlanes.get(name)?.life && this.#controlPlanes.delete(name)) this.update()
    this.#announcer?.announceTo(name)
  }

  onSponsoredChanged(): void {
    this.#announcer?.announceTo(...this.#deps.mesh.connectedNames())
    this.update()
  }

  /**
   * Reports the data planes whose status has changed, after a change of rows, announcements or control
   * planes.
   */
  update(): void {
    const { mesh, registered, onStatus, clock, logger } = this.#deps
    for (const name of this.#controlPlanes.keys())
      if (!mesh.peer(name) && !this.#isPresent(name)) this.#controlPlanes.delete(name)
    const before = this.#members
    // A node that has started from its copy has few rows.
    const linked = this.#linkedDataPlanes().map(({ name, life }) => ({
      name,
      life,
      address: '',
      hasLeft: false,
    }))
    const nodes = new Map([...linked, ...this.#sponsored(), ...registered()].map((one) => [one.name, one]))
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
    this.#announcer?.stop()
  }

  /**
   * Sponsored data planes are members even without a row or a link, so that a query to all nodes lists them.
   */
  #sponsored() {
    const others = [...this.#controlPlanes.values()].flatMap(({ unlinked }) => unlinked)
    const all = [...others.map((name) => ({ name, address: '' })), ...this.#deps.sponsored()]
    return all.map(({ name, address }) => ({ name, address, life: sponsoredGeneration, hasLeft: false }))
  }

  #linkedDataPlanes(): Receiver[] {
    const others = [...this.#controlPlanes.values()].flatMap(({ claims }) => [...claims.values()].flat())
    return [...(this.#deps.links?.all() ?? []), ...others]
  }

  #routesTo(name: string): Route[] {
    const routes: Route[] = [...(this.#deps.links?.named(name) ?? [])]
    for (const [controlPlane, { claims }] of this.#controlPlanes) {
      for (const receiver of claims.get(name) ?? [])
        if (this.#isPresent(controlPlane))
          routes.push({ ...receiver, call: (...call) => this.#call(controlPlane, receiver, ...call) })
    }
    return routes
  }

  #linksOf({ name, life }: Receiver): readonly PushTarget[] {
    return this.#deps.links?.named(name).filter((link) => link.life === life) ?? []
  }

  #isPresent(controlPlane: string): boolean {
    const status = this.#deps.mesh.statusOf(controlPlane)
    return status === 'alive' || status === 'leaving'
  }

  #call(controlPlane: string, ...call: Parameters<RelayedCalls['call']>): Promise<unknown> {
    const peer = this.#deps.mesh.peer(controlPlane)
    return peer ? this.#callsOn(peer).call(...call) : Promise.reject(new RpcClosed())
  }

  #onLinkList(peer: Peer, { digest, claims, unlinked = [] }: LinkList): void {
    if (claims) {
      this.#controlPlanes.set(peer.name, {
        life: peer.life,
        digest,
        claims: Map.groupBy(claims, ({ name }) => name),
        unlinked,
      })
      this.update()
    } else if (digest !== this.#controlPlanes.get(peer.name)?.digest) peer.notify(linkListMethods.ask, null)
  }
}
