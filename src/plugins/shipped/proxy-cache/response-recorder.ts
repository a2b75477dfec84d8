// Stores the upstream's response, if the configuration and its headers allow it.

import { withCharset } from '../../../base/http/charset.ts'
import { memoize } from '../../../base/memoize.ts'
import type { SharedCache } from '../../../base/threads/shared-cache.ts'
import { appendChunk, type BodyHold } from '../../api/body-hold.ts'
import { holdBodyOf, type InternalRequest } from '../../api/internal-request.ts'
import type { PluginHeaders, ResponseObserver } from '../../api/request.ts'
import { type Freshness, freshnessOf, isPublic, isShareable } from './cache-control.ts'
import { type CacheKeys, resourceOf, varyValueOf } from './cache-key.ts'
import { type CachedHead, encodeResponse, readResponse } from './cached-response.ts'

export interface StorageConfig {
  readonly cache_control: boolean
  readonly cache_ttl: number | null
  readonly storage_ttl: number | null
  readonly response_code: readonly number[]
  readonly content_type: readonly string[]
}

export interface RecorderOptions {
  readonly request: InternalRequest
  readonly config: StorageConfig
  readonly cache: SharedCache
  readonly keys: CacheKeys
  /** The cache's purge counter before the request went upstream. */
  readonly purges: bigint
  /** The resource's version before the request went upstream. */
  readonly version: number
  /** See `CachedHead`. */
  readonly epoch: number | undefined
  /** Id of the plugin's row. */
  readonly plugin: string
  /** See `CachedHead`. */
  readonly askedAt: number
  readonly nowMs: () => number
  /** Called before the client gets the response. */
  readonly onStored: (key: string) => void
}

/**
 * A thread buffers at most this many times the maximum response size for recording. Further responses are not
 * stored.
 */
const recordingLimitFactor = 4

/** Bytes that the recorders of a thread hold. */
const recordedIn = memoize((_cache: SharedCache) => ({ bytes: 0 }))

export const defaultTtlSeconds = 300

/** Returns the service's times with `cache_control`, and otherwise those of the configuration. */
export function configuredFreshness(freshness: Freshness, config: StorageConfig): Freshness {
  if (config.cache_control) return freshness
  const ttlSeconds = Math.min(config.cache_ttl ?? defaultTtlSeconds, freshness.ttlSecondsMax ?? Infinity)
  return { ...freshness, ttlSeconds }
}

/** These statuses depend on the conditions of one request, such as `If-None-Match`. */
const conditionalStatuses = [304, 412]

export class ResponseRecorder implements ResponseObserver {
  readonly #options: RecorderOptions
  #head: CachedHead | undefined
  #chunks: Uint8Array[] = []
  #bytes = 0
  #hold: BodyHold | undefined

  constructor(options: RecorderOptions) {
    this.#options = options
  }

  onHead(status: number, headers: PluginHeaders): void {
    const { request, config, cache, plugin, version, epoch, nowMs, onStored } = this.#options
    const storedAtMs = nowMs()
    const freshness = configuredFreshness(freshnessOf(headers, storedAtMs), config)
    const vary = headers.all('vary').flatMap((value) => value.toLowerCase().split(/[\s,]+/))
    const isStored =
      freshness.ttlSeconds > 0 &&
      isShareable(headers) &&
      !vary.includes('*') &&
      isConfigured(status, headers.get('content-type') ?? '', config) &&
      Number(headers.get('content-length') ?? 0) <= cache.bytesMax
    if (!isStored) return
    this.#head = {
      status,
      headers: sharedHeaders(headers, request.method),
      isPublic: isPublic(headers),
      plugin,
      version,
      epoch,
      storedAtMs,
      askedAt: this.#options.askedAt,
      keptSeconds: config.storage_ttl ?? freshness.ttlSeconds,
      resource: resourceOf(request),
      ...freshness,
      vary: Object.fromEntries(vary.filter(Boolean).map((name) => [name, varyValueOf(request, name)])),
    }
    onStored(this.#key)
  }

  get #key(): string {
    return this.#options.keys[this.#head?.isPublic ? 'shared' : 'own']
  }

  onData(chunk: Uint8Array): void {
    if (!this.#head) return
    const { cache, request } = this.#options
    const recorded = recordedIn(cache)
    this.#bytes += chunk.length
    appendChunk(this.#chunks, chunk, this.#bytes)
    recorded.bytes += chunk.length
    this.#hold ??= holdBodyOf(request)
    const isTooMuch = this.#bytes > cache.bytesMax || recorded.bytes > recordingLimitFactor * cache.bytesMax
    if (isTooMuch || !this.#hold.keep(this.#bytes)) this.onClose()
  }

  onEnd(): void {
    const { cache, purges, request } = this.#options
    if (this.#head && !request.errorEventStatus && !this.#isSuperseded)
      cache.set(this.#key, encodeResponse(this.#head, this.#chunks), purges)
    this.onClose()
  }

  /** True if the cache has the response to a later request, which may show a newer state of the service. */
  get #isSuperseded(): boolean {
    const { cache, askedAt } = this.#options
    return (readResponse(cache, this.#key)?.askedAt ?? askedAt) > askedAt
  }

  /** Drops the recorded body. */
  onClose(): void {
    recordedIn(this.#options.cache).bytes -= this.#bytes
    this.#hold?.release()
    this.#bytes = 0
    this.#chunks = []
    this.#head = undefined
  }
}

/** The configuration can list the type as the service sends it, or as clients see it. */
function isConfigured(status: number, type: string, config: StorageConfig): boolean {
  if (!config.response_code.includes(status) || conditionalStatuses.includes(status)) return false
  return [type, withCharset(type, status) ?? type].some(typeRule(config))
}

/**
 * Returns whether responses of a type are stored. `text/*` has no parameters, and so matches only types
 * without any.
 */
const typeRule = memoize(({ content_type }: StorageConfig) => {
  const rules = content_type.map(parseType)
  return (text: string) => {
    const parsed = parseType(text)
    return rules.some(
      ({ type, subtype, parameters }) =>
        (type === '*' || type === parsed.type) &&
        (subtype === '*' || subtype === parsed.subtype) &&
        parameters === parsed.parameters,
    )
  }
})

/** Neither the order of parameters nor their quotes have a meaning (RFC 9110, 8.3.1). */
function parseType(text: string) {
  const [name = '', ...parameters] = text
    .toLowerCase()
    .split(';')
    .map((part) => part.trim())
  const [type, subtype] = name.split('/')
  return { type, subtype, parameters: parameters.sort().join(';').replaceAll('"', '') }
}

/** Headers for a single client: cookies and remaining limits. */
const perClientHeader = /^(?:set-cookie|age|x-cache-(?:status|key)|x-kong-.*)$|ratelimit-remaining/

function sharedHeaders(headers: PluginHeaders, method: string): Record<string, string> {
  const shared = Object.entries(headers.toObject()).filter(([name]) => !perClientHeader.test(name))
  // The gateway sets the length of bodies.
  return Object.fromEntries(shared.filter(([name]) => name !== 'content-length' || method === 'HEAD'))
}
