// The parts of DER (X.690) that certificates and requests for them need. Node can read certificates, but not write them.

export function oid(dotted: string): Buffer {
  const [first = 0, second = 0, ...rest] = dotted.split('.').map(Number)
  return field(0x06, Buffer.from([first * 40 + second, ...rest.flatMap(base128)]))
}

/** Seven bits per byte; all but the last have the highest bit set. */
function base128(number: number): number[] {
  const bytes = [number & 0x7f]
  for (let left = number >>> 7; left > 0; left >>>= 7) bytes.unshift((left & 0x7f) | 0x80)
  return bytes
}

export function sequence(...parts: readonly Buffer[]): Buffer {
  return field(0x30, Buffer.concat(parts))
}

export function integer(bytes: Buffer): Buffer {
  return field(0x02, bytes)
}

export function bits(bytes: Buffer): Buffer {
  return field(0x03, Buffer.concat([Buffer.of(0), bytes]))
}

/** Tag, length, content. A length above 127 is preceded by its number of bytes. */
export function field(tag: number, content: Buffer): Buffer {
  const { length } = content
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tag, ...size]), content])
}

/** Returns the content of the field at the start of `bytes`, or undefined if that field has another tag. */
export function contentOf(tag: number, bytes: Buffer | undefined): Buffer | undefined {
  if (!bytes || bytes.length < 2 || bytes[0] !== tag) return undefined
  const first = bytes.readUInt8(1)
  if (first < 0x80) return bytes.subarray(2, 2 + first)
  const start = 2 + (first & 0x7f)
  const length = bytes.subarray(2, start).reduce((sum, byte) => sum * 256 + byte, 0)
  return bytes.subarray(start, start + length)
}
