// A response as it is stored in the cache: a head in JSON, then the body.
import type { SharedCache } from '../../../base/threads/shared-cache.ts'
import type { Freshness } from './cache-control.ts'

export interface CachedHead extends Freshness {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  /** Headers of the request that the response depends on (`Vary`), with their values. */
  readonly vary: Readonly<Record<string, string>>
  /** True if the response is stored under `CacheKeys.shared`, for requests with any other headers. */
  readonly isPublic: boolean
  /** Id of the plugin's row. */
  readonly plugin: string
  readonly storedAtMs: number
  /** When its request went upstream, on the monotonic clock, which all threads share. */
  readonly askedAt: number
  /** The Admin API shows the response for this time, which is `storage_ttl` or else its lifetime. */
  readonly keptSeconds: number
  readonly resource: string
  /**
   * The version of its resource before the request went upstream. Invalidating the resource changes the
   * version.
   */
  readonly version: number
  /**
   * The cache's epoch (a version of the entire cache) at the same time. Set only with `invalidation:
   * cluster`.
   */
  readonly epoch?: number | undefined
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

/** Without a positive `storage_ttl`, a response stays until newer ones need its memory. */
export function isKept(storedSeconds: number, storageTtl: number | null): boolean {
  return storageTtl === null || storageTtl <= 0 || storedSeconds < storageTtl
}

/** Returns the response in the form that Kong gives to the Admin API and to Lua. */
export function showResponse({ status, headers, body, storedAtMs, ttlSeconds }: CachedResponse, key: string) {
  return {
    status,
    headers: { ...headers, 'X-Cache-Key': key },
    body,
    body_len: body.length,
    req_body: '',
    timestamp: Math.floor(storedAtMs / 1000),
    ttl: ttlSeconds,
    version: 1,
  }
}
