// SipHash-2-4 (Aumasson and Bernstein, 2012): without the key, collisions can't be found. Written in
// JavaScript, because a call of node:crypto takes longer than hashing a cache key.

/** A 64-bit hash as two signed halves. */
export interface Hash {
  low: number
  high: number
}

/**
 * Hashes the UTF-16 code units of `text`, little-endian.
 *
 * @param key    128 secret bits
 * @param hash   receives the result; returning a new object would double the time
 * @param other  receives the second half of a 128-bit hash, whose first half differs from the 64-bit hash
 */
export function sipHash(key: Int32Array, text: string, hash: Hash, other?: Hash): void {
  const [k0 = 0, k1 = 0, k2 = 0, k3 = 0] = key
  // Four 64-bit words as halves. An array would be five times slower.
  let a = k0 ^ 0x70736575
  let aa = k1 ^ 0x736f6d65
  let b = k2 ^ 0x6e646f6d
  let bb = k3 ^ 0x646f7261
  let c = k0 ^ 0x6e657261
  let cc = k1 ^ 0x6c796765
  let d = k2 ^ 0x79746573
  let dd = k3 ^ 0x74656462
  let temp = 0
  if (other) b ^= 0xee
  const last = text.length >> 2
  // The last word contains the length. Then four rounds follow for each half of the result.
  const first = last + 1
  for (let word = 0; word <= (other ? first + 1 : first); word++) {
    const low = word > last ? 0 : codeUnitAt(text, word * 4) | (codeUnitAt(text, word * 4 + 1) << 16)
    const end = word === last ? (text.length * 2) << 24 : 0
    const high =
      word > last ? 0 : codeUnitAt(text, word * 4 + 2) | (codeUnitAt(text, word * 4 + 3) << 16) | end
    if (word === first) c ^= other ? 0xee : 0xff
    else if (word > first) b ^= 0xdd
    d ^= low
    dd ^= high
    for (let round = word > last ? 4 : 2; round > 0; round--) {
      aa = (aa + bb + carry(a, b)) | 0
      a = (a + b) | 0
      temp = ((b << 13) | (bb >>> 19)) ^ a
      bb = ((bb << 13) | (b >>> 19)) ^ aa
      b = temp
      cc = (cc + dd + carry(c, d)) | 0
      c = (c + d) | 0
      temp = ((d << 16) | (dd >>> 16)) ^ c
      dd = ((dd << 16) | (d >>> 16)) ^ cc
      d = temp
      // Swaps the halves of the first and third word.
      temp = (a + dd + carry(aa, d)) | 0
      a = (aa + d) | 0
      aa = temp
      temp = ((d << 21) | (dd >>> 11)) ^ a
      dd = ((dd << 21) | (d >>> 11)) ^ aa
      d = temp
      cc = (cc + bb + carry(c, b)) | 0
      c = (c + b) | 0
      temp = ((b << 17) | (bb >>> 15)) ^ c
      bb = ((bb << 17) | (b >>> 15)) ^ cc
      b = temp
      temp = c
      c = cc
      cc = temp
    }
    a ^= low
    aa ^= high
    if (word < first) continue
    const half = word === first ? hash : (other as Hash)
    half.low = a ^ b ^ c ^ d
    half.high = aa ^ bb ^ cc ^ dd
  }
}

/**
 * Carry of the sum of two low halves, from their highest bits: a comparison would need a branch and 64 bits.
 */
function carry(x: number, y: number): number {
  return ((x & y) | ((x | y) & ~(x + y))) >>> 31
}

/** Zero past the end. */
function codeUnitAt(text: string, at: number): number {
  return at < text.length ? text.charCodeAt(at) : 0
}
