// Matches IP addresses against CIDR ranges, for plugins, routes, expressions and settings. An address is
// represented as a string: its family (`4` or `6`), then one character per bit. A range is the prefix that
// its addresses share, so a range of one family never contains an address of the other, as in Kong (see
// address-list.test.ts for Kong's results).
import { isIP } from 'node:net'

/** An IPv6 socket shows IPv4 clients within `::ffff:0:0/96` (RFC 4291, 2.5.5.2). */
const mapped = `6${'0'.repeat(80)}${'1'.repeat(16)}`

/**
 * Returns the bits of an address, or of the range with its first `length` bits; undefined if either is
 * invalid. `::ffff:10.1.2.3` equals `10.1.2.3`, and an IPv6 zone id is ignored.
 */
export function addressBits(address: string, length?: number): string | undefined {
  const all = writtenBits(address)
  if (all === undefined || (length ?? 0) >= all.length) return undefined
  const bits = length === undefined ? all : all.slice(0, 1 + length)
  return bits.startsWith(mapped) ? `4${bits.slice(mapped.length)}` : bits
}

/**
 * Parses a range whose address has no bits beyond the prefix, as expressions demand.
 * @param range  in CIDR notation
 * @throws {SyntaxError}
 */
export function parseExactRange(range: string): string {
  const [address = '', length] = range.split('/')
  const bits = addressBits(address, Number(length))
  if (bits === undefined) throw new SyntaxError(`${range} is not an address range`)
  if (writtenBits(address)?.includes('1', 1 + Number(length)))
    throw new SyntaxError(`the address in ${range} has bits set beyond the first ${length}`)
  return bits
}

function writtenBits(address: string): string | undefined {
  const family = isIP(address)
  if (family === 0) return undefined
  return family === 4 ? `4${dottedBits(address)}` : `6${colonBits(address.replace(/%.*/, ''))}`
}

function dottedBits(address: string): string {
  return address
    .split('.')
    .map((byte) => Number(byte).toString(2).padStart(8, '0'))
    .join('')
}

function colonBits(address: string): string {
  const [before = '', after = ''] = address
    .split('::')
    .map((groups) => groups.split(':').map(groupBits).join(''))
  return before + after.padStart(128 - before.length, '0')
}

function groupBits(group: string): string {
  if (group.includes('.')) return dottedBits(group)
  return group === '' ? '' : Number.parseInt(group, 16).toString(2).padStart(16, '0')
}
