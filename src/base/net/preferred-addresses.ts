import type { LookupAddress } from 'node:dns'

/**
 * Returns the IPv4 addresses, or all addresses if there is no IPv4 one: both families usually lead to the
 * same servers, and IPv6 is often not routable.
 */
export function preferredAddresses(addresses: readonly LookupAddress[]): readonly LookupAddress[] {
  const ipv4 = addresses.filter(({ family }) => family === 4)
  return ipv4.length > 0 ? ipv4 : addresses
}
