// Parses and formats hosts, and `host:port` as in settings.

import { isIP, isIPv4, isIPv6, SocketAddress } from 'node:net'

export interface Address {
  /** A name, an IPv4 address, or an IPv6 address without brackets. */
  readonly host: string
  /** 1 to 65535; 0 lets the system choose. */
  readonly port: number
}

/**
 * A host name (RFC 1123, 2.1) or IP address, without brackets; undefined for other text, e.g. with a scheme
 * or port. Names may contain `_`, as in container networks, and letters of any script.
 */
export function parseHost(text: string): string | undefined {
  const host = text.trim().replace(/^\[(.*:.*)\]$/, '$1')
  if (isIP(host) !== 0) return host
  const isName = /^[\p{L}\p{M}\p{N}_-]+(?:\.[\p{L}\p{M}\p{N}_-]+)*\.?$/u.test(host) && host.length < 256
  return isName && !/^\d+(?:\.\d+){3}$/.test(host) ? host : undefined
}

export function isPort(port: number): boolean {
  return Number.isInteger(port) && port > 0 && port < 65_536
}

/** Parses `host:port` or `[v6]:port`; undefined for other text. */
export function parseAddress(text: string): Address | undefined {
  const match = /^(?:\[([0-9a-fA-F:.]+)\]|([^:[\]\s]+)):(\d{1,5})$/.exec(text.trim())
  const port = Number(match?.[3])
  if (!match || port > 65535) return undefined
  return { host: (match[1] ?? match[2]) as string, port }
}

export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

/** Removes the brackets that an IPv6 address has in a URL. */
export function unbracketed(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1')
}

/**
 * Gives an IPv6 address its shortest spelling, and unwraps a mapped IPv4 address, so that equal addresses
 * give equal strings.
 */
export function canonicalHost(host: string): string {
  if (!isIPv6(host)) return host
  return new SocketAddress({ address: host, family: 'ipv6' }).address.replace(/^::ffff:(?=\d+\.)/, '')
}

/** True if a listener on `host` is bound to all addresses of this machine. */
export function isWildcardHost(host: string): boolean {
  return host === '0.0.0.0' || host === '::'
}

/**
 * Returns the address at which other machines reach a listener.
 * @param own  the address of this machine in the cluster, which a listener on `0.0.0.0` accepts only if it is
 *   IPv4
 */
export function reachableAddress({ host, port }: Address, own: string): Address {
  const hasOwn = host === '::' || (host === '0.0.0.0' && !isIPv6(own))
  return { host: hasOwn ? own : host, port }
}

/** True if only this machine can reach a listener on `host`. */
export function isLoopback(host: string): boolean {
  // A host name may also begin with `127.`.
  return host === 'localhost' || host === '::1' || (isIPv4(host) && host.startsWith('127.'))
}
