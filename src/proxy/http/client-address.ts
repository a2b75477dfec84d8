// The client's address behind trusted proxies.
import { isIP } from 'node:net'
import { TroopError } from '../../base/errors.ts'
import { canonicalHost } from '../../base/net/address.ts'
import { AddressList, validateRange } from '../../base/net/address-list.ts'
import type { Headers } from './headers.ts'
import type { IncomingRequest } from './request.ts'

export type Peer = Pick<IncomingRequest, 'remoteAddress' | 'hidesClient'>

/** @param headers  read only when the peer is trusted */
export type ClientAddress = (peer: Peer, headers: Pick<Headers, 'all'>) => string

/** The settings `real_ip_header` and `real_ip_recursive`. */
export interface RealIp {
  readonly header: string
  readonly isRecursive: boolean
}

/**
 * Returns the rule for `trusted`: the client is the rightmost address of the header that is not trusted, or
 * the leftmost of all. Without recursion it is the rightmost address. Headers of an untrusted peer are
 * ignored.
 * @param trusted  addresses and ranges, e.g. `10.0.0.0/8`, `::1`
 * @throws {TroopError} `trusted-ips` for an invalid value
 */
export function clientAddressRule(
  trusted: readonly string[],
  { header, isRecursive }: RealIp = { header: 'X-Forwarded-For', isRecursive: true },
): ClientAddress {
  const name = header.toLowerCase()
  if (trusted.length === 0 || name === 'proxy_protocol') return (peer) => plainAddress(peer.remoteAddress)
  const isTrusted = trustRule(trusted)
  return (peer, headers) => {
    let client = plainAddress(peer.remoteAddress)
    if (peer.hidesClient || !isTrusted(client)) return client
    const entries = headers.all(name).flatMap((value) => value.split(','))
    for (const entry of entries.reverse()) {
      const address = plainAddress(withoutPort(entry.trim()))
      // Entries left of an invalid one can't be attributed to a trusted proxy.
      if (isIP(address) === 0) return client
      client = address.includes(':') ? canonicalHost(address) : address
      if (!isRecursive || !isTrusted(client)) return client
    }
    return client
  }
}

/** True for a peer whose forwarding headers are trusted. Undefined if no peer is. */
export type PeerTrust = ((peer: Peer) => boolean) | undefined

/** @throws {TroopError} as `clientAddressRule` does */
export function peerTrustRule(trusted: readonly string[]): PeerTrust {
  if (trusted.length === 0) return undefined
  const isTrusted = trustRule(trusted)
  return (peer) => !peer.hidesClient && isTrusted(plainAddress(peer.remoteAddress))
}

/**
 * Returns a test for addresses in `trusted`.
 * @throws {TroopError} as `clientAddressRule` does
 */
export function trustRule(trusted: readonly string[]): (address: string) => boolean {
  const invalid = trusted.find((text) => validateRange(text) !== undefined)
  if (invalid !== undefined) {
    throw new TroopError('trusted-ips', `trusted_ips: expected an address or a range, got "${invalid}"`, {
      hint: 'write 10.1.2.3, 10.0.0.0/8 or fd00::/8',
    })
  }
  const list = new AddressList(trusted)
  return (address) => list.has(address)
}

/** Unwraps an IPv4 address of an IPv6 socket, and drops a zone. */
export function plainAddress(address: string): string {
  if (!address.includes(':') && !address.includes('%')) return address
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(address)
  return mapped?.[1] ?? address.split('%', 1)[0] ?? ''
}

/** Some proxies write `1.2.3.4:5678` or `[::1]:5678`. */
function withoutPort(text: string): string {
  const bracketed = /^\[([^\]]+)\](?::\d+)?$/.exec(text)
  if (bracketed) return bracketed[1] as string
  return /^\d+\.\d+\.\d+\.\d+:\d+$/.test(text) ? text.slice(0, text.indexOf(':')) : text
}
