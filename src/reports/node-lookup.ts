// Finds nodes by a name, host or address that a user has entered, for `troop cluster force-leave` and the
// Admin API.
import { canonicalHost, parseAddress, unbracketed } from '../base/net/address.ts'
import { hostOf } from '../base/node-name.ts'

export interface ListedNode {
  /** `<host>_<address>_<id>`, or `<host>_data-plane_<id>`. */
  readonly name: string
  /** `ip:port`. The address of a data plane has no port. */
  readonly address: string
  readonly status: string
}

/**
 * Returns the nodes that have `text` as their name, host or address, with or without its port. A name may be
 * abbreviated anywhere after its host part. A partial host matches nothing, since `gw1` must not remove
 * `gw10`.
 */
export function findNodes(nodes: readonly ListedNode[], text: string): readonly ListedNode[] {
  const named = nodes.filter(({ name }) => name === text)
  if (named.length > 0) return named
  const wanted = canonicalHost(unbracketed(text)).toLowerCase()
  return preferPresentNodes(
    nodes.filter(({ name, address }) => {
      const host = hostOf(name)
      if (text.length > host.length && name.startsWith(text)) return true
      const ip = canonicalHost(parseAddress(address)?.host ?? address)
      return [host, address, ip].some((part) => part.toLowerCase() === wanted)
    }),
  )
}

/**
 * Drops the nodes that have left the cluster, unless no other node matches. In that case any one of them will
 * do, since removing it has no effect.
 */
export function preferPresentNodes(nodes: readonly ListedNode[]): readonly ListedNode[] {
  const present = nodes.filter(({ status }) => status !== 'left')
  return present.length > 0 ? present : nodes.slice(0, 1)
}
