// Balances services whose host is resolved by SRV records, as Consul's are. A worker queries the records only
// after a host has failed, so a service that works with its own address and port never causes or waits for
// such a query. The service returns to its own address as soon as that accepts connections, so its requests
// are redirected only for the duration of a restart.
import { type Clock, waitAtMost } from '../../base/clock.ts'
import type { Random } from '../../base/random.ts'
import { Balancer } from './balancer.ts'
import { SharedAddressState } from './shared-address-state.ts'
import { type NameResolver, type RankedAddress, rankAddresses, resolveRecords } from './srv-records.ts'
import { upstreamSettings } from './upstream-settings.ts'
import type { AddressState } from './upstream-state.ts'

export interface NamedService {
  readonly host: string
  readonly port: number
  readonly encrypted: boolean
}

export interface ServiceResolver extends NameResolver {
  /**
   * Returns the name, with its search domain, under which the host has addresses. Undefined if it has none.
   */
  completeName(host: string): Promise<string | undefined>
}

export interface SrvHostsOptions {
  readonly resolver: ServiceResolver
  /** Resolves with true if the host accepts a connection at the service's port. Never rejects. */
  readonly canConnect: (service: NamedService) => Promise<boolean>
  readonly clock: Clock
  readonly random: Pick<Random, 'fraction'>
}

interface FollowedHost {
  /** Resolves with the first DNS result, at the latest after `lookupWaitMs`. */
  firstResult: Promise<void> | undefined
  /** Undefined while the service uses its own address and port. */
  balancer: Balancer | undefined
  /** Refreshes since the last request. */
  idleRefreshes: number
}

/** Some name servers drop SRV queries. This bounds the delay for a request that would fail anyway. */
const lookupWaitMs = 500
/** The resolver responds from its cache until a record expires. */
const refreshMs = 1000
/** A host is dropped after ten minutes without requests, since its service may be deleted. */
const idleRefreshesMax = 600

export class SrvHosts {
  readonly #options: SrvHostsOptions
  /** By `keyOf`, so that all routes to a host share its records, even after their plugins have changed. */
  readonly #hosts = new Map<string, FollowedHost>()
  /** Round-robin by weight, without health checks. */
  readonly #settings = upstreamSettings({}, null).balancer
  /**
   * These address ids are negative, since connections are looked up by id, and the ids of upstream targets
   * are positive.
   */
  #lastId = 0
  #isStopped = false

  constructor(options: SrvHostsOptions) {
    this.#options = options
  }

  /** Returns undefined unless `lookUp` has found records that the service uses. */
  find(service: NamedService): Balancer | undefined {
    const followed = this.#hosts.size === 0 ? undefined : this.#hosts.get(keyOf(service))
    if (followed) followed.idleRefreshes = 0
    return followed?.balancer
  }

  /**
   * Looks for records after a service could not be reached, and resolves when `find` has them. Returns
   * undefined if records would not be used.
   * @param hasAddress  true if the host was resolved, and the connection failed
   */
  lookUp(service: NamedService, hasAddress: boolean): Promise<void> | undefined {
    if (hasAddress && hasExplicitPort(service)) return undefined
    const known = this.#hosts.get(keyOf(service))
    if (known) return known.firstResult
    const followed: FollowedHost = { firstResult: undefined, balancer: undefined, idleRefreshes: 0 }
    this.#hosts.set(keyOf(service), followed)
    followed.firstResult = waitAtMost(this.#options.clock, lookupWaitMs, this.#refresh(service, followed))
    return followed.firstResult
  }

  /** Stops the refreshes. Open requests still find their addresses. */
  stop(): void {
    this.#isStopped = true
  }

  async #refresh(service: NamedService, followed: FollowedHost): Promise<void> {
    // While name servers fail, the last addresses stay.
    const resolved = await this.#resolve(service, followed).catch(() => undefined)
    if (resolved) this.#update(service, followed, resolved)
    this.#options.clock.after(refreshMs, () => {
      if (this.#isStopped) return
      if (followed.balancer && followed.idleRefreshes++ < idleRefreshesMax)
        void this.#refresh(service, followed)
      else this.#hosts.delete(keyOf(service))
    })
  }

  /** Returns no addresses if the service should use its host's own addresses, with its own port. */
  async #resolve(service: NamedService, { balancer }: FollowedHost): Promise<readonly RankedAddress[]> {
    const { resolver, canConnect, clock } = this.#options
    const { host, port } = service
    const resolvedName = await resolver.completeName(host)
    if (resolvedName && hasExplicitPort(service)) return []
    // Without a balancer, a request has just tried the address.
    if (resolvedName && balancer && (await canConnect(service))) return []
    // The records of the same host in another search domain belong to another service.
    const records = await resolver.resolveServices(resolvedName ?? host)
    const hasStandbys = records.some(({ priority }) => priority !== records[0]?.priority)
    if (resolvedName && !hasStandbys && records.some((record) => record.port === port)) return []
    return rankAddresses(await resolveRecords(resolver, records, clock, balancer ? 'refresh' : 'first'), port)
  }

  #update(service: NamedService, followed: FollowedHost, resolved: readonly RankedAddress[]): void {
    if (resolved.length === 0) {
      // The addresses stay present, since a request that has chosen one would find no other.
      followed.balancer = undefined
      return
    }
    const previous = followed.balancer?.addresses ?? []
    const addresses = resolved.map(({ address, service: record, tier }) => {
      const port = record?.port || service.port
      const known = previous.find((one) => one.address === address && one.port === port)
      // An address that stays keeps its id, and so its connections.
      const id = known?.id ?? --this.#lastId
      const memory = known?.state.buffer ?? SharedAddressState.bufferFor(1)
      return { id, host: service.host, address, port, weight: record?.weight ?? 1, tier, memory }
    })
    followed.balancer = this.#balance(service, addresses, followed.balancer)
    const kept = new Set(addresses.map(({ id }) => id))
    for (const { id, state } of previous) if (!kept.has(id)) state.setPresence(false)
  }

  #balance(
    { host }: NamedService,
    addresses: readonly AddressState[],
    known: Balancer | undefined,
  ): Balancer {
    const { clock, random } = this.#options
    const epoch = new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)
    const state = {
      id: host,
      name: host,
      settings: this.#settings,
      addresses,
      targets: 1,
      isResolving: false,
      epoch,
    }
    known?.update(state)
    return known ?? new Balancer(state, { worker: 1, random, clock, onHealthEvent: () => undefined })
  }
}

/** True if the port was set explicitly. A service without a port has 80, or 443 if its URL uses TLS. */
function hasExplicitPort({ port, encrypted }: NamedService): boolean {
  return port !== 80 && !(encrypted && port === 443)
}

function keyOf({ host, port, encrypted }: NamedService): string {
  return `${host} ${port} ${encrypted}`
}
