// Content codings (RFC 9110, 8.4.1; RFC 8878 for zstd), decoded from a buffer or as a stream.

import type { Duplex } from 'node:stream'
import { createBrotliDecompress, createGunzip, createInflate, createZstdDecompress } from 'node:zlib'
import { describeError } from '../../base/errors.ts'
import { BodyBudgetSpent, type BodyHold, collectChunks } from '../../plugins/api/body-hold.ts'
import { UpstreamFailed } from './errors.ts'

const decoders = {
  gzip: createGunzip,
  'x-gzip': createGunzip,
  deflate: createInflate,
  br: createBrotliDecompress,
  zstd: createZstdDecompress,
}

const magicNumbers = new Map([
  ['gzip', [0x1f, 0x8b]],
  ['zstd', [0x28, 0xb5, 0x2f, 0xfd]],
])

/** @param coding  as in `Content-Encoding` */
export function isEncoded(coding: string | undefined): coding is string {
  return nameOf(coding) !== 'identity'
}

/**
 * True if `body` begins with the magic number of `coding`. The result is undefined for a coding without a
 * magic number.
 */
export function hasMagicOf(coding: string | undefined, body: Uint8Array): boolean | undefined {
  return magicNumbers.get(nameOf(coding))?.every((byte, i) => body[i] === byte)
}

/**
 * @param hold  counts the decoded bytes
 * @throws {UpstreamFailed} for an unknown coding, invalid data, and more than `bytesMax` decoded bytes;
 *   {BodyBudgetSpent}
 */
export async function decodeBuffered(
  body: Buffer,
  coding: string | undefined,
  bytesMax: number,
  hold: BodyHold,
): Promise<Buffer> {
  if (!isEncoded(coding) || body.length === 0) return body
  const decoder = createDecoder(coding)
  try {
    // A few compressed bytes can expand to gigabytes.
    return await collectChunks(decoder.end(body), Math.max(1, bytesMax), hold)
  } catch (cause) {
    if (cause instanceof BodyBudgetSpent) throw cause
    throw new UpstreamFailed('unchangeable', `a response cannot be decoded: ${describeError(cause)}`, cause)
  }
}

/** @throws {UpstreamFailed} for an unknown coding */
export function createDecoder(coding: string): Duplex {
  return requireDecoder(coding)()
}

/** @throws {UpstreamFailed} */
export function requireKnownCoding(coding: string | undefined): void {
  if (isEncoded(coding)) requireDecoder(coding)
}

function requireDecoder(coding: string): () => Duplex {
  const name = nameOf(coding)
  const decoder = Object.hasOwn(decoders, name) ? decoders[name as keyof typeof decoders] : undefined
  if (decoder) return decoder
  throw new UpstreamFailed(
    'unchangeable',
    `a response that a plugin changes has the unknown coding ${coding}`,
  )
}

function nameOf(coding: string | undefined): string {
  return coding?.trim().toLowerCase() ?? 'identity'
}
