// Sends and checks bodies. Each is another part of the same random bytes, so a reader can compare each byte,
// even of a truncated body.
import { createHash } from 'node:crypto'
import type { Readable, Writable } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import { type BodyPlan, bodyBytesMax, offsetMax, type Pause } from './plan.ts'

export interface Reception {
  bytes: number
  wrongBytes: number
  /** True if the framing has signalled that the body is complete. */
  hasEnded: boolean
}

const seededBytes = createHash('shake128', { outputLength: offsetMax + bodyBytesMax }).digest()

export function headersOf({ hasLength, bytes }: BodyPlan): Record<string, number> {
  return hasLength ? { 'content-length': bytes } : {}
}

/** Writes the first `bytes` of the body, and leaves the stream open. */
export async function sendBody(stream: Writable, body: BodyPlan, bytes = body.bytes): Promise<void> {
  const content = contentOf(body).subarray(0, bytes)
  const closed = new Promise((resolve) => stream.once('close', resolve))
  for (let at = 0; at < bytes && !stream.destroyed; at += body.pieceBytes) {
    const piece = content.subarray(at, at + body.pieceBytes)
    await pauseWithin(body.senderPause, at, piece)
    await Promise.race([closed, new Promise((resolve) => stream.write(piece, resolve))])
  }
}

/** Reads until the body ends, is truncated, or has more than `bytesMax`. */
export async function readBody(
  stream: Readable,
  body: BodyPlan,
  bytesMax = bodyBytesMax,
): Promise<Reception> {
  const content = contentOf(body)
  const reception = { bytes: 0, wrongBytes: 0, hasEnded: false }
  try {
    for await (const piece of stream.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
      const expected = content.subarray(reception.bytes, reception.bytes + piece.length)
      if (!piece.equals(expected))
        reception.wrongBytes += piece.filter((byte, i) => byte !== expected[i]).length
      await pauseWithin(body.readerPause, reception.bytes, piece)
      reception.bytes += piece.length
      if (reception.bytes > bytesMax) return reception
    }
    return { ...reception, hasEnded: true }
  } catch {
    return reception
  }
}

function contentOf({ offset, bytes }: BodyPlan): Buffer {
  return seededBytes.subarray(offset, offset + bytes)
}

async function pauseWithin({ at, ms }: Pause, start: number, piece: Buffer): Promise<void> {
  if (ms > 0 && start <= at && at < start + piece.length) await setTimeout(ms)
}
