// The hash chain of the log, as computed by `event_digest` in migrations/core/0001_log.ts.
import { createHash, hash } from 'node:crypto'
import type { Position, Stamp } from '../base/stamp.ts'
import type { LogEvent } from './event.ts'

const positionBytes = 8

/** A longer body is hashed without a buffer, which would stay in memory until a garbage collection. */
const bufferedLengthMax = 64 * 1024

/**
 * Returns SHA-256(previous ‖ position as 8 bytes, big-endian ‖ body in UTF-8).
 * @param previous  the digest at `position - 1`, in hex
 * @param body      byte for byte as received
 * @returns 64 lower-case hex digits
 */
export function eventDigest(previous: string, position: Position, body: string): string {
  const bufferedBytes = body.length > bufferedLengthMax ? 0 : Buffer.byteLength(body)
  const digested = Buffer.allocUnsafe(previous.length / 2 + positionBytes + bufferedBytes)
  const positionOffset = digested.write(previous, 'hex')
  digested.writeBigInt64BE(BigInt(position), positionOffset)
  if (bufferedBytes === 0) return createHash('sha256').update(digested).update(body).digest('hex')
  digested.write(body, positionOffset + positionBytes)
  return hash('sha256', digested)
}

/**
 * Returns true if `events` directly follow `applied`, have correct digests, and start with a complete
 * transaction.
 */
export function extendsChain(applied: Stamp, events: readonly LogEvent[]): boolean {
  let { position, digest } = applied
  let first = position + 1
  for (const event of events) {
    position += 1
    digest = eventDigest(digest, position, event.body)
    if (event.first !== first) first = position
    if (event.position !== position || event.first !== first || event.digest !== digest) return false
  }
  return true
}
