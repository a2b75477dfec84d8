// Writes and reads ASN.1 (X.690) for certificates and for LDAP, with one-byte tags and definite lengths. It
// writes DER. It also reads lengths that are longer than necessary, which the BER of LDAP allows (RFC 4511,
// 5.1).

export interface Element {
  readonly tag: number
  readonly content: Buffer
  /** With tag and length, as signatures cover it. */
  readonly bytes: Buffer
}

export const tags = {
  boolean: 1,
  integer: 2,
  bits: 3,
  octets: 4,
  oid: 6,
  enumerated: 10,
  sequence: 0x30,
} as const

export function element(tag: number, ...contents: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(contents)
  return Buffer.concat([Buffer.from([tag]), lengthOf(content), content])
}

function lengthOf({ length }: Buffer): Buffer {
  if (length < 0x80) return Buffer.from([length])
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(length)
  const shortest = bytes.subarray(bytes.findIndex((byte) => byte !== 0))
  return Buffer.concat([Buffer.from([0x80 | shortest.length]), shortest])
}

export function sequence(...parts: readonly Buffer[]): Buffer {
  return element(tags.sequence, ...parts)
}

/** @param value  0 to 2³¹ - 1, or the bytes of a number of any size */
export function integer(value: number | Buffer): Buffer {
  if (typeof value !== 'number') return element(tags.integer, value)
  const bytes = [value >>> 24, value >>> 16, value >>> 8, value].map((byte) => byte & 0xff)
  // The minimal form whose sign bit is 0.
  while (bytes.length > 1 && bytes[0] === 0 && (bytes[1] as number) < 0x80) bytes.shift()
  return element(tags.integer, Buffer.from(bytes))
}

/** @param bytes  an unsigned big-endian number, which may have leading zeros */
export function unsignedInteger(bytes: Buffer): Buffer {
  let from = 0
  while (from < bytes.length - 1 && bytes[from] === 0) from++
  const sign = (bytes[from] as number) < 0x80 ? [] : [Buffer.of(0)]
  return element(tags.integer, ...sign, bytes.subarray(from))
}

export function text(value: string): Buffer {
  return element(tags.octets, Buffer.from(value))
}

export function bits(bytes: Buffer): Buffer {
  return element(tags.bits, Buffer.of(0), bytes)
}

export function oid(dotted: string): Buffer {
  const [first = 0, second = 0, ...rest] = dotted.split('.').map(Number)
  return element(tags.oid, Buffer.from([first * 40 + second, ...rest.flatMap(base128)]))
}

/** Seven bits per byte; all but the last have the highest bit set. */
function base128(number: number): number[] {
  const bytes = [number & 0x7f]
  for (let left = number >>> 7; left > 0; left >>>= 7) bytes.unshift((left & 0x7f) | 0x80)
  return bytes
}

/**
 * Returns the length of the first element with its header; undefined if more bytes are needed.
 * @throws {RangeError} for an invalid length
 */
export function extentOf(bytes: Buffer): number | undefined {
  const first = bytes[1]
  if (first === undefined) return undefined
  if (first < 0x80) return 2 + first
  const count = first & 0x7f
  if (count === 0 || count > 4) throw new RangeError(`ASN.1 length of ${count} bytes`)
  return bytes.length < 2 + count ? undefined : 2 + count + bytes.readUIntBE(2, count)
}

/**
 * Reads the element at the start of the bytes.
 * @throws {RangeError} if it is cut off, or its length is invalid
 */
export function readElement(bytes: Buffer): Element {
  const end = extentOf(bytes) ?? Number.POSITIVE_INFINITY
  if (end > bytes.length) throw new RangeError('an ASN.1 element is truncated')
  const first = bytes.readUInt8(1)
  const start = first < 0x80 ? 2 : 2 + (first & 0x7f)
  return { tag: bytes.readUInt8(0), content: bytes.subarray(start, end), bytes: bytes.subarray(0, end) }
}

/**
 * Reads elements that follow each other.
 * @throws {RangeError} as `readElement` does
 */
export function elementsOf(bytes: Buffer): Element[] {
  const found: Element[] = []
  for (let rest = bytes; rest.length > 0; ) {
    const next = readElement(rest)
    found.push(next)
    rest = rest.subarray(next.bytes.length)
  }
  return found
}

export function partsOf(outer: Element | undefined): Element[] {
  return outer ? elementsOf(outer.content) : []
}

/**
 * Follows positions into nested elements.
 * @throws {RangeError} if one is missing
 */
export function partAt(root: Element, ...positions: readonly number[]): Element {
  return positions.reduce((outer, position) => {
    const part = partsOf(outer).at(position)
    if (!part) throw new RangeError('an ASN.1 element is incomplete')
    return part
  }, root)
}

/**
 * Returns the content of the element at the start of `bytes`; undefined if that element is invalid or has
 * another tag.
 */
export function contentOf(tag: number, bytes: Buffer | undefined): Buffer | undefined {
  try {
    return bytes?.[0] === tag ? readElement(bytes).content : undefined
  } catch {
    return undefined
  }
}

/** @throws {RangeError} for a number of more than four bytes */
export function numberOf({ content }: Element): number {
  if (content.length === 0 || content.length > 4)
    throw new RangeError(`ASN.1 integer of ${content.length} bytes`)
  return content.readIntBE(0, content.length)
}

/** Object identifiers and serial numbers are compared in this form. */
export function hexOf({ content }: Element): string {
  return content.toString('hex')
}

/** Reads an integer that limits a count. A missing one sets no limit. */
export function limitOf(limit: Element | undefined): number {
  return limit ? limit.content.readUIntBE(0, limit.content.length) : Number.POSITIVE_INFINITY
}

/**
 * Reads a UTCTime or a GeneralizedTime (RFC 5280, 4.1.2.5) as milliseconds since 1970; NaN for another
 * element.
 */
export function timeOf({ content }: Element): number {
  const text = content.toString('latin1')
  const withCentury = text.length === 13 ? `${text < '50' ? 20 : 19}${text}` : text
  const [, ...parts] = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(?:\.\d+)?Z$/.exec(withCentury) ?? []
  return Date.parse(`${parts.slice(0, 3).join('-')}T${parts.slice(3).join(':')}Z`)
}
