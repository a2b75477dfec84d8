// Parses the header of the PROXY protocol in versions 1 and 2, and writes it in version 1
// (https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt).
import { isIPv4, isIPv6 } from 'node:net'
import { type Address, canonicalHost } from '../../base/net/address.ts'

export interface ProxyHeader {
  readonly bytes: number
  /**
   * Undefined if the header contains no IP address: the sender is running a health check, or its client has
   * another kind of address.
   */
  readonly client: Address | undefined
}

/** `incomplete` means that the bytes are the beginning of a header, and `invalid` that they cannot be. */
export type ProxyHeaderResult = ProxyHeader | 'incomplete' | 'invalid'

const textSignature = Buffer.from('PROXY ')
const binarySignature = Buffer.from('\r\n\r\n\0\r\nQUIT\n')

/** The longest line of version 1, with its end (section 2.1). */
const lineBytesMax = 107

/**
 * Version 2 allows 64 KiB, which a client could make the node buffer. An entire client certificate fits into
 * this size.
 */
const binaryBytesMax = 16 * 1024

/**
 * The signature, a byte for version and command, a byte for family and transport, and the length of the rest.
 */
const fixedBytes = 16

/**
 * Formats a version 1 header. It allows only one address family, so if the other address is IPv6, an IPv4
 * address is mapped to IPv6. IPv6 zone ids are removed.
 */
export function formatProxyHeader(source: Address, destination: Address): string {
  const isAllIpv4 = isIPv4(source.host) && isIPv4(destination.host)
  const hosts = [source, destination].map(({ host }) =>
    !isAllIpv4 && isIPv4(host) ? mappedToIpv6(host) : host.replace(/%.*/, ''),
  )
  return `PROXY TCP${isAllIpv4 ? 4 : 6} ${hosts.join(' ')} ${source.port} ${destination.port}\r\n`
}

/** Section 2.1 allows hexadecimal groups only, and `URL` writes these. */
function mappedToIpv6(host: string): string {
  return new URL(`http://[::ffff:${host}]`).hostname.slice(1, -1)
}

/** @param bytes  the first bytes of a connection */
export function parseProxyHeader(bytes: Buffer): ProxyHeaderResult {
  if (mayBeginWith(bytes, textSignature)) return parseText(bytes)
  return mayBeginWith(bytes, binarySignature) ? parseBinary(bytes) : 'invalid'
}

function mayBeginWith(bytes: Buffer, signature: Buffer): boolean {
  return bytes.subarray(0, signature.length).equals(signature.subarray(0, bytes.length))
}

/** For example `PROXY TCP4 192.0.2.1 192.0.2.9 56324 443`. */
function parseText(bytes: Buffer): ProxyHeaderResult {
  const length = bytes.subarray(0, lineBytesMax).indexOf('\n') + 1
  if (length === 0) return bytes.length < lineBytesMax ? 'incomplete' : 'invalid'
  const line = bytes.toString('latin1', 0, length)
  if (/^PROXY UNKNOWN(?: .*)?\r\n$/.test(line)) return { bytes: length, client: undefined }
  const [, version, source = '', destination = '', ...ports] = addressLine.exec(line) ?? []
  const isAddress = version === '4' ? isIPv4 : isIPv6
  if (!isAddress(source) || !isAddress(destination) || ports.some((port) => Number(port) > 65_535)) {
    return 'invalid'
  }
  return { bytes: length, client: { host: canonicalHost(source), port: Number(ports[0]) } }
}

const addressLine = /^PROXY TCP([46]) ([\da-fA-F.:]+) ([\da-fA-F.:]+) (\d{1,5}) (\d{1,5})\r\n$/

/** The thirteenth byte has the version and the command (section 2.2). */
const commands = { local: 0x20, proxy: 0x21 }

/** The fourteenth byte has the family in its upper half and the transport in its lower half. */
const families = { ipv4: 1, ipv6: 2, last: 3 }
const lastTransport = 2

/** Extensions (TLVs) follow the addresses, and are skipped. */
function parseBinary(bytes: Buffer): ProxyHeaderResult {
  if (bytes.length < fixedBytes) return 'incomplete'
  const command = bytes.readUInt8(12)
  const length = fixedBytes + bytes.readUInt16BE(14)
  if ((command !== commands.local && command !== commands.proxy) || length > binaryBytesMax) return 'invalid'
  if (bytes.length < length) return 'incomplete'
  if (command === commands.local) return { bytes: length, client: undefined }
  const client = parseSource(bytes.readUInt8(13), bytes.subarray(fixedBytes, length))
  return client === 'invalid' ? client : { bytes: length, client }
}

/** @param block  the addresses of source and destination, and then their ports */
function parseSource(protocol: number, block: Buffer): Address | undefined | 'invalid' {
  const [family, transport] = [protocol >> 4, protocol & 0xf]
  if (family > families.last || transport > lastTransport) return 'invalid'
  if (family !== families.ipv4 && family !== families.ipv6) return undefined
  const size = family === families.ipv4 ? 4 : 16
  if (block.length < 2 * size + 4) return 'invalid'
  const source = block.subarray(0, size)
  const host =
    size === 4 ? source.join('.') : canonicalHost(source.toString('hex').replace(/.{4}(?!$)/g, '$&:'))
  return { host, port: block.readUInt16BE(2 * size) }
}
