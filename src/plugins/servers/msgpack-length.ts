// Finds the end of a MessagePack value, since its messages have no length prefix. The decoder then gets only
// complete values, so it never reserves memory for elements that a server has announced but not sent.

/** Each value takes far more memory than its one byte. */
const valuesMax = 100_000

/** The formats from 0xc0 to 0xdf: the bytes of the length that follows the first byte, and further bytes. */
// biome-ignore format: a table
const formats: readonly (readonly [lengthBytes: number, fixedBytes: number])[] = [
  [0, 0], [0, 0], [0, 0], [0, 0],          // nil, unused, false, true
  [1, 0], [2, 0], [4, 0],                  // bin
  [1, 1], [2, 1], [4, 1],                  // ext
  [0, 4], [0, 8],                          // float
  [0, 1], [0, 2], [0, 4], [0, 8],          // uint
  [0, 1], [0, 2], [0, 4], [0, 8],          // int
  [0, 2], [0, 3], [0, 5], [0, 9], [0, 17], // fixext
  [1, 0], [2, 0], [4, 0],                  // str
  [2, 0], [4, 0],                          // array
  [2, 0], [4, 0],                          // map
]
const [fixMap, fixArray, fixString, nil, array16, map16] = [0x80, 0x90, 0xa0, 0xc0, 0xdc, 0xde]

/** See `Protocol.measure`. */
export function msgpackLength(data: Buffer): number {
  let at = 0
  for (let read = 0, values = 1; read < values; read++) {
    const type = data[at++]
    if (type === undefined) return at
    const format = type >= nil && formats[type - nil]
    if (format) {
      const [lengthBytes, fixedBytes] = format
      if (at + lengthBytes > data.length) return at + lengthBytes
      const length = lengthBytes && data.readUIntBE(at, lengthBytes)
      at += lengthBytes + fixedBytes
      if (type < array16) at += length
      else values += type < map16 ? length : 2 * length
    } else if ((type & 0xe0) === fixString) at += type - fixString
    else if ((type & 0xf0) === fixArray) values += type - fixArray
    else if ((type & 0xf0) === fixMap) values += 2 * (type - fixMap)
    if (values > valuesMax) throw new RangeError(`a frame has more than ${valuesMax} values`)
  }
  return at
}
