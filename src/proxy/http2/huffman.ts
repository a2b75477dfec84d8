// HPACK's Huffman code (RFC 7541, 5.2 and appendix B). The code is canonical, so the lengths alone define it:
// codes count upwards, from the shortest to the longest, and in the order of their symbols within one length.
import { ConnectionError } from './errors.ts'

/** The code length in bits for each byte value, and finally for EOS (end of string). */
const codeLengths = Uint8Array.from([
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28, 28, 28, 28,
  28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5, 6, 6, 6, 6, 6, 6, 6, 7,
  8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19,
  13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6, 7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13,
  28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23, 23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21,
  22, 23, 22, 23, 23, 24, 22, 21, 20, 22, 22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23,
  22, 23, 23, 20, 22, 22, 22, 23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25,
  19, 21, 26, 27, 27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25,
  25, 24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26, 30,
])

const endOfString = 256
const shortestBits = 5
const longestBits = 30

const { codes, symbols, limits, offsets } = buildCode()

function buildCode() {
  const codes = new Int32Array(codeLengths.length)
  /** The symbols, sorted by their codes. */
  const symbols = new Uint16Array(codeLengths.length)
  /** Indexed by code length: the first code that is longer, padded with zeros to `longestBits`. */
  const limits = new Int32Array(longestBits + 1)
  /** Indexed by code length: the number to add to a code to get its index in `symbols`. */
  const offsets = new Int32Array(longestBits + 1)
  for (let bits = shortestBits, code = 0, count = 0; bits <= longestBits; bits++, code *= 2) {
    offsets[bits] = count - code
    for (
      let symbol = codeLengths.indexOf(bits);
      symbol >= 0;
      symbol = codeLengths.indexOf(bits, symbol + 1)
    ) {
      codes[symbol] = code++
      symbols[count++] = symbol
    }
    limits[bits] = code << (longestBits - bits)
  }
  return { codes, symbols, limits, offsets }
}

/** Returns the bytes that `text` takes when it is encoded. Each of its characters is a byte. */
export function huffmanLength(text: string): number {
  let bits = 0
  for (let i = 0; i < text.length; i++) bits += codeLengths[text.charCodeAt(i)] as number
  return (bits + 7) >> 3
}

/** Writes `huffmanLength(text)` bytes. */
export function encodeHuffman(text: string, target: Uint8Array, from: number): void {
  let at = from
  let byte = 0
  let freeBits = 8
  for (let i = 0; i < text.length; i++) {
    const symbol = text.charCodeAt(i)
    const code = codes[symbol] as number
    let bits = codeLengths[symbol] as number
    // Storing into a Uint8Array keeps the lowest 8 bits, and so drops the bits of the code that were written
    // before.
    for (; bits >= freeBits; freeBits = 8, byte = 0) {
      bits -= freeBits
      target[at++] = byte | (code >>> bits)
    }
    freeBits -= bits
    byte |= code << freeBits
  }
  if (freeBits < 8) target[at] = byte | ((1 << freeBits) - 1)
}

/** Strings of normal size are decoded in this shared buffer, which saves an allocation for each. */
const scratch = Buffer.allocUnsafeSlow(4096)

/**
 * Returns a character for each byte.
 * @throws {ConnectionError}
 */
export function decodeHuffman(source: Uint8Array, from: number, to: number): string {
  const end = 8 * to
  const lengthMax = Math.floor((8 * (to - from)) / shortestBits)
  const target = lengthMax <= scratch.length ? scratch : Buffer.allocUnsafe(lengthMax)
  let length = 0
  for (let bit = 8 * from; bit < end; ) {
    const ahead = peek(source, bit, to)
    let bits = shortestBits
    while (ahead >= (limits[bits] as number)) bits++
    const symbol = symbols[(ahead >>> (longestBits - bits)) + (offsets[bits] as number)] as number
    // Padding is a prefix of the EOS code, and shorter than a byte.
    if (symbol === endOfString && end - bit < 8) break
    bit += bits
    if (symbol === endOfString || bit > end) throw new ConnectionError('compression', 'invalid Huffman code')
    target[length++] = symbol
  }
  return target.toString('latin1', 0, length)
}

/**
 * Returns the next `longestBits` bits, starting at offset `bit`. Bytes at index `to` and beyond are read as
 * all ones.
 */
function peek(source: Uint8Array, bit: number, to: number): number {
  const first = bit >>> 3
  const skipped = bit & 7
  let word = 0
  for (let at = first; at < first + 4; at++) word = (word << 8) | (at < to ? (source[at] as number) : 0xff)
  const fifth = first + 4 < to ? (source[first + 4] as number) : 0xff
  return ((word << skipped) | (fifth >>> (8 - skipped))) >>> (32 - longestBits)
}
