// An upstream as the main thread describes it to the workers.
import type { Checks, Outcome } from './health.ts'

export type Algorithm = 'round-robin' | 'least-connections' | 'latency' | 'consistent-hashing'

/** What a request is hashed by; `name` is the name of the header, cookie, argument or capture. */
export interface HashSource {
  readonly kind: 'none' | 'consumer' | 'ip' | 'header' | 'cookie' | 'path' | 'query_arg' | 'uri_capture'
  readonly name: string
}

export interface BalancerSettings {
  readonly algorithm: Algorithm
  readonly hashOn: HashSource
  readonly hashFallback: HashSource
  /** Path of the cookie that a client gets if it has none. */
  readonly cookiePath: string
  /** The number of slots in the ring for consistent hashing. */
  readonly slots: number
  /** Percentage of the weight that must be available, or no request is served. */
  readonly threshold: number
  /** `Host` for all targets, in place of their own names. */
  readonly hostHeader: string | undefined
  readonly clientCertificate: { readonly certificate: string; readonly key: string } | undefined
  /** The passive health checks, which evaluate real requests. */
  readonly passive: Checks
  /** Describes a row that cannot be decrypted. If set, the upstream uses none of its targets. */
  readonly unusable?: string
}

/** The tiers of targets with `failover` begin here, after all the priorities that SRV records can have. */
export const failoverTier = 2 ** 16

export interface AddressState {
  /** Stays the same as long as the address keeps its shared state. */
  readonly id: number
  /** The target's name, or its address. */
  readonly host: string
  readonly address: string
  readonly port: number
  readonly weight: number
  /** An address serves only if no lower tier can. Primaries have 0, the default; all others are standbys. */
  readonly tier?: number
  readonly zone?: string | undefined
  /** The `host:port` string of the target that has this address. */
  readonly target?: string
  /** True if an SRV record has given the address, and so its weight. */
  readonly isFromSrv?: boolean
  /** The buffer of a `SharedAddressState`. */
  readonly memory: SharedArrayBuffer
}

export interface UpstreamState {
  readonly id: string
  /** The `host` of services that use it. */
  readonly name: string
  readonly settings: BalancerSettings
  readonly addresses: readonly AddressState[]
  /** The upstream is also found under this name, unless another one has it. */
  readonly previousName?: string | undefined
  /** Number of targets, including those that have no address or the weight 0. */
  readonly targets: number
  /** True while the name of a target awaits its first DNS result. */
  readonly isResolving: boolean
  /** Undefined if no target is a standby. */
  readonly standbys?: StandbyState | undefined
  /** Undefined unless the upstream prefers the zone of this node. */
  readonly preference?: ZonePreference | undefined
  /** A shared counter, incremented after each change of an address's health status. */
  readonly epoch: SharedArrayBuffer
}

export interface ZonePreference {
  readonly zone: string
  /** One number in shared memory: the attempts that went to an address outside the zone. */
  readonly crossings: BigUint64Array
  /** See zone-memory.ts. */
  readonly comparisons: Float64Array
}

export interface StandbyState {
  /** The number of targets that are standbys. */
  readonly targets: number
  /** True while no primary has an address, and the name of a primary awaits its first DNS result. */
  readonly awaitsPrimaries: boolean
}

interface Weighted {
  readonly weight: number
}

/** True if the available share of the weight is enough to serve requests. */
export function isEnough(share: number, { threshold }: Pick<BalancerSettings, 'threshold'>): boolean {
  return share * 100 > threshold
}

export function shareOf(some: readonly Weighted[], all: readonly Weighted[]): number {
  return weightOf(some) / (weightOf(all) || 1)
}

/** Returns the addresses by their tiers, in ascending order. */
export function byTier<Address>(
  addresses: readonly Address[],
  tierOf: (address: Address) => number,
): [tier: number, addresses: Address[]][] {
  return [...Map.groupBy(addresses, tierOf)].sort(([one], [other]) => one - other)
}

function weightOf(addresses: readonly Weighted[]): number {
  return addresses.reduce((sum, { weight }) => sum + weight, 0)
}

/** The changes of one transaction. */
export interface ToWorker {
  readonly set: readonly UpstreamState[]
  /** The ids of the removed upstreams. */
  readonly removed: readonly string[]
}

/** A worker's report about a request that has failed, or has changed the health status of an address. */
export interface HealthEvent {
  readonly outcome: Outcome
  readonly hasHealthChanged: boolean
}

export interface FromWorker extends HealthEvent {
  /** The ids of the upstream and of the address. */
  readonly upstream: string
  readonly address: number
}
