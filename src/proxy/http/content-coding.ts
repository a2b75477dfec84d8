// Content codings (RFC 9110, 8.4.1; RFC 8878 for zstd), decoded as a whole or as a stream.
import type { Duplex } from 'node:stream'
import { promisify } from 'node:util'
import {
  brotliDecompress,
  createBrotliDecompress,
  createGunzip,
  createInflate,
  createZstdDecompress,
  gunzip,
  inflate,
  zstdDecompress,
} from 'node:zlib'
import { describeError } from '../../base/errors.ts'
import { UpstreamFailed } from './errors.ts'

const gzip = { whole: promisify(gunzip), stream: createGunzip }

const decoders = {
  gzip,
  'x-gzip': gzip,
  deflate: { whole: promisify(inflate), stream: createInflate },
  br: { whole: promisify(brotliDecompress), stream: createBrotliDecompress },
  zstd: { whole: promisify(zstdDecompress), stream: createZstdDecompress },
}

/** @param coding  as in `Content-Encoding` */
export function isEncoded(coding: string | undefined): coding is string {
  return nameOf(coding) !== 'identity'
}

/** @throws {UpstreamFailed} for an unknown coding, invalid data, and more than `bytesMax` decoded bytes */
export async function decodeWhole(
  body: Buffer,
  coding: string | undefined,
  bytesMax: number,
): Promise<Buffer> {
  if (!isEncoded(coding) || body.length === 0) return body
  const { whole } = requireDecoder(coding)
  try {
    // A few compressed bytes can expand to gigabytes.
    return await whole(body, { maxOutputLength: Math.max(1, bytesMax) })
  } catch (cause) {
    throw new UpstreamFailed('unchangeable', `a response cannot be decoded: ${describeError(cause)}`, cause)
  }
}

/** @throws {UpstreamFailed} for an unknown coding */
export function createDecoder(coding: string): Duplex {
  return requireDecoder(coding).stream()
}

/** @throws {UpstreamFailed} */
export function requireKnownCoding(coding: string | undefined): void {
  if (isEncoded(coding)) requireDecoder(coding)
}

function requireDecoder(coding: string): (typeof decoders)['gzip' | 'br'] {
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
