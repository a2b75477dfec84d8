// XXH32 (https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md) with the seed 0: quick, but no
// protection from deliberate collisions.

const prime1 = 0x9e3779b1
const prime2 = 0x85ebca77
const prime3 = 0xc2b2ae3d
const prime4 = 0x27d4eb2f
const prime5 = 0x165667b1

/** Hashes the text in UTF-8. Returns an unsigned 32-bit number. */
export function xxHash(text: string): number {
  // A character for each byte. Reading a buffer would take ten times as long as reading a string.
  const bytes = /^\p{ASCII}*$/u.test(text) ? text : Buffer.from(text).toString('latin1')
  const { length } = bytes
  let at = 0
  let hash = prime5
  if (length >= 16) {
    let a = prime1 + prime2
    let b = prime2
    let c = 0
    let d = -prime1
    for (; at <= length - 16; at += 16) {
      a = round(a, wordOf(bytes, at))
      b = round(b, wordOf(bytes, at + 4))
      c = round(c, wordOf(bytes, at + 8))
      d = round(d, wordOf(bytes, at + 12))
    }
    hash = rotate(a, 1) + rotate(b, 7) + rotate(c, 12) + rotate(d, 18)
  }
  hash += length
  for (; at <= length - 4; at += 4)
    hash = Math.imul(rotate(hash + Math.imul(wordOf(bytes, at), prime3), 17), prime4)
  for (; at < length; at++)
    hash = Math.imul(rotate(hash + Math.imul(bytes.charCodeAt(at), prime5), 11), prime1)
  hash = Math.imul(hash ^ (hash >>> 15), prime2)
  hash = Math.imul(hash ^ (hash >>> 13), prime3)
  return (hash ^ (hash >>> 16)) >>> 0
}

function wordOf(bytes: string, at: number): number {
  return (
    bytes.charCodeAt(at) |
    (bytes.charCodeAt(at + 1) << 8) |
    (bytes.charCodeAt(at + 2) << 16) |
    (bytes.charCodeAt(at + 3) << 24)
  )
}

function round(lane: number, word: number): number {
  return Math.imul(rotate(lane + Math.imul(word, prime2), 13), prime1)
}

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits))
}
