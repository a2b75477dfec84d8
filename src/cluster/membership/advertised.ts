// The address by which other nodes reach this one.
import { isIPv4, isIPv6 } from 'node:net'
import type { NetworkInterfaceInfo } from 'node:os'
import { type Address, isWildcardHost } from '../../base/net/address.ts'

export interface Advertised {
  readonly address: Address
  /** The network interface that it was found on; undefined when it is configured. */
  readonly interface?: string
  /**
   * Nothing but loopback and link-local addresses was found: nodes on other machines can't reach this one.
   */
  readonly localOnly: boolean
}

/**
 * `cluster.advertise` if it is set; else the host of `cluster_listen`; else, when that is every interface,
 * the first IPv4 address of this machine that is neither loopback nor link-local. A listener on `::` may also
 * use such an IPv6 address.
 *
 * @param interfaces  of `os.networkInterfaces()`, in the system's order
 */
export function advertisedAddress(
  advertise: Address | undefined,
  listen: Address,
  interfaces: Readonly<Record<string, readonly NetworkInterfaceInfo[] | undefined>>,
): Advertised {
  if (advertise) return { address: advertise, localOnly: false }
  const { host, port } = listen
  if (!isWildcardHost(host)) return { address: listen, localOnly: false }
  const outward = Object.entries(interfaces).flatMap(([name, addresses = []]) =>
    addresses.filter(({ internal }) => !internal).map((found) => ({ ...found, name })),
  )
  const ipv4 = outward.filter(({ address }) => isIPv4(address))
  const ipv6 = host === '::' ? outward.filter(({ address }) => isIPv6(address)) : []
  const routable = [...ipv4, ...ipv6].find(({ address }) => !isLinkLocal(address))
  // A link-local IPv6 address needs a zone, which has no meaning on another machine.
  const found = routable ?? ipv4[0] ?? { address: '127.0.0.1', name: 'loopback' }
  return { address: { host: found.address, port }, interface: found.name, localOnly: routable === undefined }
}

/** RFC 3927 and RFC 4291, 2.5.6. */
function isLinkLocal(address: string): boolean {
  return /^(?:169\.254\.|fe[89ab][\da-f]:)/.test(address)
}
