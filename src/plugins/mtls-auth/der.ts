// Reads as much of DER (X.690) as is needed for the parts of certificates that node:crypto does not show.

export interface Element {
  readonly tag: number
  readonly content: Buffer
  /** With tag and length, as signatures cover it. */
  readonly bytes: Buffer
}

export const tags = { boolean: 1, integer: 2, octets: 4, oid: 6, sequence: 0x30 } as const

/** Reads the element at the start of the bytes. @throws {Error} if it is cut off */
export function readElement(bytes: Buffer): Element {
  const first = bytes.readUInt8(1)
  const start = first < 0x80 ? 2 : 2 + (first & 0x7f)
  const end = start + (first < 0x80 ? first : bytes.readUIntBE(2, start - 2))
  if (end > bytes.length) throw new Error('an element of DER is cut off')
  return { tag: bytes.readUInt8(0), content: bytes.subarray(start, end), bytes: bytes.subarray(0, end) }
}

export function partsOf(element: Element | undefined): Element[] {
  const parts: Element[] = []
  let rest = element?.content
  while (rest?.length) {
    const part = readElement(rest)
    parts.push(part)
    rest = rest.subarray(part.bytes.length)
  }
  return parts
}

/** Follows positions into nested elements. @throws {Error} if one is missing */
export function partAt(element: Element, ...positions: readonly number[]): Element {
  return positions.reduce((outer, position) => {
    const part = partsOf(outer).at(position)
    if (!part) throw new Error('an element of DER lacks a part')
    return part
  }, element)
}

/** Object identifiers and serial numbers are compared in this form. */
export function hexOf({ content }: Element): string {
  return content.toString('hex')
}

/** Reads an integer that limits a count. A missing one sets no limit. */
export function limitOf(limit: Element | undefined): number {
  return limit ? limit.content.readUIntBE(0, limit.content.length) : Number.POSITIVE_INFINITY
}

/** Reads a UTCTime or a GeneralizedTime (RFC 5280, 4.1.2.5) as milliseconds since 1970; NaN for another element. */
export function timeOf({ content }: Element): number {
  const text = content.toString('latin1')
  const whole = text.length === 13 ? `${text < '50' ? 20 : 19}${text}` : text
  const [, ...parts] = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(?:\.\d+)?Z$/.exec(whole) ?? []
  return Date.parse(`${parts.slice(0, 3).join('-')}T${parts.slice(3).join(':')}Z`)
}
