// Turns the SRV records of a name (RFC 2782) into addresses.
import type { LookupAddress, SrvRecord } from 'node:dns'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import { preferredAddresses } from '../../base/net/preferred-addresses.ts'
import { byTier } from './upstream-state.ts'

/** A DNS resolver that caches each answer for its TTL. */
export interface NameResolver {
  /** @throws {Error} `ENOTFOUND` if there is no address */
  resolve(host: string): Promise<readonly LookupAddress[]>
  /** Returns the SRV records, or none. */
  resolveServices(host: string): Promise<readonly SrvRecord[]>
  /** Expires the cached records of `host`. Returns false if it already did so a moment ago. */
  reresolve?(host: string): boolean
}

export interface ResolvedAddress {
  readonly address: string
  /** The SRV record that has led to the address. */
  readonly service: Readonly<SrvRecord> | undefined
}

export interface RankedAddress extends ResolvedAddress {
  readonly tier: number
}

/**
 * How long to wait for the names of standbys, whose name servers may be down with their datacenter. Requests
 * wait for the first lookup, so it is short. A refresh waits longer than the resolver does before it falls
 * back on expired addresses.
 */
const standbyWaitMs = { first: 200, refresh: 1000 }

/** Leaves out records whose name has no address, and standbys whose lookup is late. */
export async function resolveRecords(
  resolver: NameResolver,
  records: readonly SrvRecord[],
  clock: Clock,
  lookup: keyof typeof standbyWaitMs,
): Promise<ResolvedAddress[]> {
  const found: ResolvedAddress[][] = records.map(() => [])
  const lookups = records.map(async ({ name, port, weight, priority }, i) => {
    const service = { name, port, priority, weight: Math.max(1, weight) }
    // The name in a record is fully qualified, and the final dot prevents the use of search domains.
    const addresses = await resolver.resolve(`${name}.`).catch(() => [])
    found[i] = preferredAddresses(addresses).map(({ address }) => ({ address, service }))
  })
  for (const [, tier] of byTier([...records.entries()], ([, { priority }]) => priority)) {
    await Promise.all(tier.map(([i]) => lookups[i]))
    if (tier.some(([i]) => found[i]?.length)) break
  }
  await waitAtMost(clock, standbyWaitMs[lookup], Promise.all(lookups))
  return found.flat()
}

/**
 * Returns the addresses to use. Those of the lowest priority get the tier 0, and each further priority is the
 * next tier of standbys. A server with several priorities keeps its lowest priority.
 * @param port  the port of the target or the service
 */
export function rankAddresses(resolved: readonly ResolvedAddress[], port: number): RankedAddress[] {
  const ranked = new Map<string, RankedAddress>()
  const priorities = byTier(resolved, ({ service }) => service?.priority ?? 0)
  for (const [tier, [, addresses]] of priorities.entries())
    for (const one of preferPort(addresses, port)) {
      const key = `${one.address} ${one.service?.port}`
      if ((ranked.get(key)?.tier ?? tier) === tier) ranked.set(key, { ...one, tier })
    }
  return [...ranked.values()]
}

/**
 * Returns the addresses whose records have `port`, or all if no record has it. Kubernetes gives a name a
 * record for each of its ports, such as one for metrics.
 */
function preferPort(addresses: readonly ResolvedAddress[], port: number): readonly ResolvedAddress[] {
  const matching = addresses.filter(({ service }) => service?.port === port)
  return matching.length > 0 ? matching : addresses
}
