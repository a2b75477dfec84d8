// Sends and checks data that differs for each transfer and never repeats, so that a piece of another
// transfer, or a piece in the wrong place, is noticed.
import { createCipheriv, hash } from 'node:crypto'
import type { Readable, Writable } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Random } from '../../../src/base/random.ts'
import { pick, randomInteger } from '../../simulation/chance.ts'

/** The sizes straddle the limits at which the gateway treats a piece differently. */
const pieceBytesMaxes = [60, 60, 60, 9000, 20_000, 200_000]

export function distinctBytes(name: string, length: number): Buffer {
  const cipher = createCipheriv('aes-128-ctr', hash('md5', name, 'buffer'), Buffer.alloc(16))
  return cipher.update(Buffer.alloc(length))
}

/**
 * Writes pieces of random sizes, often several in one event loop iteration. Stops early if the stream closes.
 */
export async function writePieces(stream: Writable, bytes: Buffer, random: Random): Promise<void> {
  const closed = new Promise((resolve) => stream.once('close', resolve))
  for (let at = 0; at < bytes.length && !stream.destroyed; ) {
    const piece = bytes.subarray(at, at + 1 + randomInteger(random, pick(random, pieceBytesMaxes)))
    const written = new Promise((resolve) => stream.write(piece, resolve))
    at += piece.length
    if (at === bytes.length || random.fraction() < 0.3) await Promise.race([written, closed])
    if (random.fraction() < 0.1) await nextTurn()
  }
}

export interface Reading {
  /** The reader waits for this many event loop iterations after its first chunk. */
  readonly stallTurns: number
  /** The reader calls `close` once it has this many bytes. */
  readonly closeAt?: number | undefined
  readonly close?: () => void
}

export interface Received {
  readonly bytes: number
  /** False if any byte differs from the expected one at its position. */
  readonly isCorrect: boolean
  /** False if the stream closed without a regular end. */
  readonly isEnded: boolean
}

export function readAndCompare(stream: Readable, expected: Buffer, reading: Reading): Promise<Received> {
  const { stallTurns, closeAt = Number.POSITIVE_INFINITY, close } = reading
  let bytes = 0
  let isCorrect = true
  const stall = async () => {
    stream.pause()
    for (let turn = 0; turn < stallTurns; turn++) await nextTurn()
    stream.resume()
  }
  if (stallTurns > 0) stream.once('data', stall)
  stream.on('data', (chunk: Buffer) => {
    isCorrect &&= chunk.equals(expected.subarray(bytes, bytes + chunk.length))
    bytes += chunk.length
    if (bytes >= closeAt) close?.()
  })
  return new Promise((resolve) => {
    stream.on('error', () => {})
    stream.once('end', () => resolve({ bytes, isCorrect, isEnded: true }))
    stream.once('close', () => resolve({ bytes, isCorrect, isEnded: false }))
  })
}
