// A response as it stands in the cache: a head in JSON, then the body.
import type { SharedCache } from '../../../base/threads/shared-cache.ts'
import type { Freshness } from './cache-control.ts'

export interface CachedHead extends Freshness {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** Headers of the request that the response depends on (`Vary`), with their values. */
  readonly vary: Readonly<Record<string, string>>
  /** Id of the plugin's row. */
  readonly plugin: string
  readonly storedAtMs: number
  /** Version of its resource before the request went upstream. */
  readonly version: number
}

export interface CachedResponse extends CachedHead {
  readonly body: Buffer
}

export function encodeResponse(head: CachedHead, body: readonly Uint8Array[]): readonly Uint8Array[] {
  const text = Buffer.from(JSON.stringify(head))
  const length = Buffer.alloc(4)
  length.writeUInt32LE(text.length)
  return [length, text, ...body]
}

export function readResponse(cache: SharedCache, key: string): CachedResponse | undefined {
  const bytes = cache.get(key)
  if (!bytes) return undefined
  const end = 4 + bytes.readUInt32LE(0)
  return { ...(JSON.parse(bytes.toString('utf8', 4, end)) as CachedHead), body: bytes.subarray(end) }
}
