// gRPC messages are prefixed with a compression flag and their length
// (https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md).
import { createGunzip, createInflate } from 'node:zlib'
import { appendChunk, type BodyHold, collectChunks, uncountedHold } from '../../api/body-hold.ts'

const headBytes = 5

/** The limit for a message that is translated, and so buffered completely. gRPC's own clients accept 4 MB. */
const messageBytesMax = 16 * 1024 * 1024

const inflaters = new Map([
  ['gzip', createGunzip],
  ['deflate', createInflate],
])

/** The value of `grpc-accept-encoding` in calls whose messages the gateway reads. */
export const readableCodings = ['identity', ...inflaters.keys()].join(',')

export function frame(message: Uint8Array, flag = 0): Buffer {
  const bytes = Buffer.allocUnsafe(headBytes + message.length)
  bytes.writeUInt8(flag)
  bytes.writeUInt32BE(message.length, 1)
  bytes.set(message, headBytes)
  return bytes
}

/**
 * @param coding  the sender's `grpc-encoding`, which applies to the messages that are flagged as compressed
 * @param hold    counts the current message
 * @throws {BodyBudgetSpent}, and {Error} for incomplete and large messages, and for messages that cannot be
 *   inflated
 */
export async function* readMessages(
  body: AsyncIterable<Buffer> | Iterable<Buffer>,
  coding = 'identity',
  hold: BodyHold = uncountedHold,
): AsyncGenerator<Buffer> {
  let parts: Buffer[] = []
  let size = 0
  let needed = headBytes
  for await (const chunk of body) {
    size += chunk.length
    appendChunk(parts, chunk, size)
    // All memory for a message is reserved at once, so that it never waits half read.
    await hold.need(needed)
    if (size < needed) continue
    let rest = Buffer.concat(parts)
    needed = frameBytes(rest)
    while (rest.length >= needed) {
      const message = rest.subarray(headBytes, needed)
      yield rest[0] === 0 ? message : await inflated(message, coding, hold)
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
  if (bytes.readUInt8() > 1) throw new Error(`a message has the unknown flags ${bytes[0]}`)
  const length = bytes.readUInt32BE(1)
  if (length > messageBytesMax) throw new Error(`a message of ${length} bytes exceeds ${messageBytesMax}`)
  return headBytes + length
}

function inflated(message: Buffer, coding: string, hold: BodyHold): Promise<Buffer> {
  const inflater = inflaters.get(coding)
  if (!inflater)
    throw new Error(`a compressed message needs the grpc-encoding gzip or deflate, got ${coding}`)
  // A few compressed bytes can expand to gigabytes.
  return collectChunks(inflater().end(message), messageBytesMax, hold)
}
