// A zone is a datacenter or an availability zone. Nodes and the addresses of targets can each have one.
import { AddressList } from './address-list.ts'

/** The setting `zones`: addresses and CIDR ranges, by the name of their zone. */
export type ZoneRanges = Readonly<Record<string, readonly string[]>>

/** The same format as a Kubernetes label value. Names are compared and shown in lower case. */
export const zoneName = /^[a-z\d][\w.-]{0,62}$/i

export interface Zones {
  /** The zone of this node. */
  readonly own: string | undefined
  ofAddress(address: string): string | undefined
}

export interface ClusterZones {
  readonly ranges: ZoneRanges | undefined
  /** The zones of the nodes that serve requests. */
  readonly ofNodes: readonly string[]
}

/** @param ranges  must not overlap */
export function zoneFinder(ranges: ZoneRanges): Zones['ofAddress'] {
  const lists = Object.entries(ranges).map(([zone, texts]) => ({ zone, list: new AddressList(texts) }))
  return (address) => lists.find(({ list }) => list.has(address))?.zone
}
