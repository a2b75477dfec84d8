// IP addresses as texts: the family, then one character for each bit. A range is the beginning that its
// addresses share, so a range of one family has no address of the other, as in Kong.
import { isIP } from 'node:net'

/** Returns undefined if `address` is no IP address. */
export function addressBits(address: string): string | undefined {
  const family = isIP(address)
  if (family === 0) return undefined
  return `${family}${family === 4 ? dottedBits(address) : colonBits(address)}`
}

/**
 * @param range  in CIDR notation
 * @throws {SyntaxError}
 */
export function parseRange(range: string): string {
  const [address = '', length] = range.split('/')
  const bits = addressBits(address)
  const end = 1 + Number(length)
  if (bits === undefined || !(end <= bits.length)) throw new SyntaxError(`${range} is no range of addresses`)
  if (bits.includes('1', end))
    throw new SyntaxError(`the address of ${range} has bits set after the first ${length}`)
  return bits.slice(0, end)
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
