// The peers of a data plane. It calls no other node, and all others call it through its control plane.

import type { Clock } from '../base/clock.ts'
import type { Address } from '../base/net/address.ts'
import type { Member, MemberStatus, PeerAddress } from '../cluster/membership/member.ts'
import type { Credentials, HeartbeatResult, NodeIdentity } from '../cluster/membership/registry.ts'
import type { PeerHost, PeerNetwork } from '../cluster/peers.ts'
import { DatastoreAway } from '../datastore/postgres/errors.ts'
import type { RemoteCalls } from './remote-calls.ts'
import type { Uplink } from './uplink.ts'

export interface LinkPeersOptions {
  readonly uplink: Pick<Uplink, 'introduce' | 'withdraw' | 'carrier'>
  readonly calls: Pick<RemoteCalls, 'call'>
  readonly clock: Clock
}

/**
 * Writes in the cluster wait this long for this node's first load, which can take minutes on a slow link.
 * After that they report the node as lagging at once, until it has loaded.
 */
const loadGraceMs = 1000

export class LinkPeers implements PeerNetwork {
  readonly mesh = undefined
  readonly answers = {}
  readonly #options: LinkPeersOptions
  readonly #host: PeerHost
  #credentials: Credentials | undefined
  #self: Member | undefined
  #hasWithdrawn = false

  constructor(options: LinkPeersOptions, host: PeerHost) {
    this.#options = options
    this.#host = host
  }

  /** The secret is empty: the mesh's secret never reaches a data plane. */
  get credentials(): Credentials | undefined {
    return this.#credentials
  }

  list(): readonly Member[] {
    return this.#self ? [this.#self] : []
  }

  peer(): undefined {}

  connectedNames(): readonly string[] {
    return []
  }

  statusOf(name: string): MemberStatus | undefined {
    return name === this.#self?.name ? this.#self.status : undefined
  }

  async prepare(): Promise<void> {
    const id = await this.#options.calls.call('cluster', [])
    if (id === null) throw new DatastoreAway(undefined, 'no control plane has registered in the database')
    this.#credentials = { id, secret: '' }
  }

  resume(credentials: Credentials): void {
    this.#credentials = credentials
  }

  async listen(): Promise<Address> {
    return { host: '0.0.0.0', port: 0 }
  }

  /**
   * A process without a link may still serve, so it is never certain that the previous owner of a node name
   * has stopped.
   */
  readonly ownerRuns = async ({ name }: NodeIdentity): Promise<boolean> => {
    if (await this.#options.calls.call('node.runs', [name])) return true
    throw new Error('no control plane has a link to it')
  }

  enter({ name, address, life }: PeerAddress): void {
    const { uplink, clock } = this.#options
    this.#self = { name, address, life, status: 'alive', incarnation: 0, sinceMs: clock.monotonic() }
    this.#introduce(this.#self)
    if (this.#host.progress()) return
    clock.after(loadGraceMs, () => {
      this.#hasWithdrawn = !this.#host.progress()
      if (this.#hasWithdrawn) uplink.withdraw()
    })
  }

  /** The first heartbeat follows the first load. */
  onHeartbeat({ credentials }: HeartbeatResult): void {
    if (this.#hasWithdrawn && this.#self) this.#introduce(this.#self)
    if (credentials === null || credentials.id === this.#credentials?.id) return
    this.#credentials = credentials
    this.#host.onCredentialsChanged()
  }

  #introduce({ name, life }: Member): void {
    const { uplink } = this.#options
    this.#hasWithdrawn = false
    uplink.introduce({ name, life }, (method, params) =>
      this.#host.handle(uplink.carrier ?? '', method, params),
    )
  }
}
