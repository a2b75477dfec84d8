// Messages of gRPC have a flag and their length in front (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).

const headBytes = 5

/** Of a message that is translated, and so in memory as a whole. gRPC's own clients take 4 MB. */
const messageBytesMax = 16 * 1024 * 1024

export function frame(message: Uint8Array, flag = 0): Buffer {
  const bytes = Buffer.allocUnsafe(headBytes + message.length)
  bytes.writeUInt8(flag)
  bytes.writeUInt32BE(message.length, 1)
  bytes.set(message, headBytes)
  return bytes
}

/** @throws {Error} for incomplete, compressed and large messages */
export async function* readMessages(body: AsyncIterable<Buffer> | Iterable<Buffer>): AsyncGenerator<Buffer> {
  let parts: Buffer[] = []
  let size = 0
  let needed = headBytes
  for await (const chunk of body) {
    parts.push(chunk)
    size += chunk.length
    if (size < needed) continue
    let rest = Buffer.concat(parts)
    needed = frameBytes(rest)
    while (rest.length >= needed) {
      yield rest.subarray(headBytes, needed)
      rest = rest.subarray(needed)
      needed = frameBytes(rest)
    }
    parts = [rest]
    size = rest.length
  }
  if (size > 0) throw new Error('the last message is incomplete')
}

/** @returns  length of the first frame, or of its head if that is not complete */
function frameBytes(bytes: Buffer): number {
  if (bytes.length < headBytes) return headBytes
  if (bytes[0] !== 0) throw new Error('only messages without compression can be translated')
  const length = bytes.readUInt32BE(1)
  if (length > messageBytesMax) throw new Error(`a message of ${length} bytes exceeds ${messageBytesMax}`)
  return headBytes + length
}
