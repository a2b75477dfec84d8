// Turns the SRV records of a name (RFC 2782) into addresses.
import type { LookupAddress, SrvRecord } from 'node:dns'
import { preferredAddresses } from '../../base/net/preferred-addresses.ts'

/** A DNS resolver that caches each answer for its TTL. */
export interface NameResolver {
  /** @throws {Error} `ENOTFOUND` if there is no address */
  resolve(host: string): Promise<readonly LookupAddress[]>
  /** Returns the SRV records with the lowest priority, or none. */
  resolveServices(host: string): Promise<readonly SrvRecord[]>
  /** Lets the records of `host` expire. Returns false if it did so a moment ago. */
  askAgain?(host: string): boolean
}

export interface ResolvedAddress {
  readonly address: string
  /** Port, weight and name of an SRV record; undefined without one. */
  readonly service: { readonly port: number; readonly weight: number; readonly name: string } | undefined
}

/** Leaves out records whose name has no address. */
export async function resolveRecords(
  resolver: NameResolver,
  records: readonly SrvRecord[],
): Promise<ResolvedAddress[]> {
  const found = records.map(async ({ name, port, weight }) => {
    const service = { name, port, weight: Math.max(1, weight) }
    // The name in a record is complete, and the dot keeps search domains away.
    const addresses = await resolver.resolve(`${name}.`).catch(() => [])
    return preferredAddresses(addresses).map(({ address }) => ({ address, service }))
  })
  return (await Promise.all(found)).flat()
}

/**
 * Returns the addresses whose records have `port`, or all if no record has it. Kubernetes gives a name a
 * record for each of its ports, such as one for metrics.
 */
export function preferPort(addresses: readonly ResolvedAddress[], port: number): readonly ResolvedAddress[] {
  const matching = addresses.filter(({ service }) => service?.port === port)
  return matching.length > 0 ? matching : addresses
}
