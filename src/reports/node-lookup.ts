// Finds the nodes that a person or a script means, for `troop cluster force-leave` and the Admin API.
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
 * Returns the nodes that have `text` as their name, host or address, with or without its port. A name may
 * lack any part after its host. A part of a host finds nothing, since `gw1` must not remove `gw10`.
 */
export function findNodes(nodes: readonly ListedNode[], text: string): readonly ListedNode[] {
  const named = nodes.filter(({ name }) => name === text)
  if (named.length > 0) return named
  const wanted = canonicalHost(unbracketed(text)).toLowerCase()
  return withoutLeft(
    nodes.filter(({ name, address }) => {
      const host = hostOf(name)
      if (text.length > host.length && name.startsWith(text)) return true
      const ip = canonicalHost(parseAddress(address)?.host ?? address)
      return [host, address, ip].some((part) => part.toLowerCase() === wanted)
    }),
  )
}

/** A node that has left is meant only if no other fits. Then any will do, since its removal has no effect. */
export function withoutLeft(nodes: readonly ListedNode[]): readonly ListedNode[] {
  const present = nodes.filter(({ status }) => status !== 'left')
  return present.length > 0 ? present : nodes.slice(0, 1)
}
