// The data that clients and services send, at a given pace.
import { createHash } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { longSeconds } from './case.ts'

/** A series of pieces, each after a pause. */
export interface Payload {
  readonly count: number
  readonly bytes: number
  readonly pauseSeconds: number
}

export function burst(count: number, bytes: number): Payload {
  return { count, bytes, pauseSeconds: 0 }
}

export function megabytes(count: number): Payload {
  return burst(20 * count, 50_000)
}

export function trickle({ bytes = 50, everySeconds = 1, forSeconds = longSeconds }): Payload {
  return { count: Math.round(forSeconds / everySeconds), bytes, pauseSeconds: everySeconds }
}

/** The pieces differ, so that a wrong order changes the digest. */
export async function* piecesOf({ count, bytes, pauseSeconds }: Payload): AsyncGenerator<Buffer> {
  for (let i = 0; i < count; i++) {
    if (pauseSeconds > 0) await pause(pauseSeconds)
    yield Buffer.alloc(bytes, `${i} `)
  }
}

/** Returns the length and the digest, in the format of django_app.py. */
export async function summarize(pieces: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256')
  let bytes = 0
  for await (const piece of pieces) {
    hash.update(piece)
    bytes += piece.length
  }
  return `${bytes} bytes, ${hash.digest('hex')}`
}

export function summaryOf(payload: Payload): Promise<string> {
  return summarize(piecesOf({ ...payload, pauseSeconds: 0 }))
}

/** Silence is part of the traffic. It does not keep the process alive once the servers have stopped. */
export function pause(seconds: number): Promise<void> {
  return setTimeout(1000 * seconds, undefined, { ref: false })
}

/** Reads the rest at full speed after 120 s, since buffers on the way may hold far more. */
export async function* readSlowly(
  source: AsyncIterable<Buffer>,
  bytesPerSecond: number,
): AsyncGenerator<Buffer> {
  let secondsLeft = 120
  for await (const piece of source) {
    yield piece
    const seconds = Math.min(piece.length / bytesPerSecond, secondsLeft)
    secondsLeft -= seconds
    await pause(seconds)
  }
}

export function atOnce<T>(count: number, run: () => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, run))
}
