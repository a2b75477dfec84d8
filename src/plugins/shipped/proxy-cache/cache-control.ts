// Decides by `Cache-Control`, `Expires`, `Date` and `Age` whether a response is stored and used (RFC 9111, 3,
// 4.2 and 5).
import type { PluginHeaders } from '../../api/request.ts'

type Fields = Pick<PluginHeaders, 'all' | 'get' | 'has'>

/** The directives by lowercase name. The value is true for a directive without a value. */
export type Directives = ReadonlyMap<string, string | true>

export function directivesOf(headers: Fields): Directives {
  // Some services separate directives with semicolons. Of two with one name, the first counts.
  const parts = headers.all('cache-control').flatMap((value) => value.split(/[,;]/))
  return new Map(
    parts.reverse().map((part) => {
      const [name = '', value] = part.trim().split('=', 2)
      return [name.toLowerCase(), value?.replaceAll('"', '') ?? true]
    }),
  )
}

/**
 * False for a response that is meant for one client. That includes a response that sets a cookie, unless it
 * is marked as shareable: its body may belong to the session that the cookie starts.
 */
export function isShareable(headers: Fields): boolean {
  const directives = directivesOf(headers)
  if (directives.has('private') || directives.has('no-store')) return false
  return !headers.has('set-cookie') || isPublic(headers)
}

/** True if the service declares that all callers may get the response (RFC 9111, 3.5). */
export function isPublic(headers: Fields): boolean {
  const directives = directivesOf(headers)
  return directives.has('public') || directives.has('s-maxage')
}

/** How long a response may be served from the cache, according to the service's headers. */
export interface Freshness {
  /** Seconds from its arrival until it is stale. */
  readonly ttlSeconds: number
  /** Seconds that it had spent in other caches when it arrived. */
  readonly initialAgeSeconds: number
  /** True if the response must not be served once it is stale, even to a client that sends `max-stale`. */
  readonly forbidsStale: boolean
  /** The service's lifetime, if `cache_ttl` cannot extend it: it is over, or `forbidsStale` is set. */
  readonly ttlSecondsMax: number | undefined
}

export function freshnessOf(headers: Fields, nowMs: number): Freshness {
  const directives = directivesOf(headers)
  const initialAgeSeconds = parseSeconds(headers.get('age')?.split(',')[0]) ?? 0
  const maxAge = directives.get('s-maxage') ?? directives.get('max-age')
  // An invalid lifetime makes the response stale (RFC 9111, 4.2.1).
  const lifetime = maxAge === undefined ? undefined : (parseSeconds(maxAge) ?? 0)
  const left =
    lifetime === undefined
      ? secondsUntilExpiry(headers, initialAgeSeconds, nowMs)
      : lifetime - initialAgeSeconds
  const ttlSeconds = directives.has('no-cache') ? 0 : left
  const forbidsStale = ['must-revalidate', 'proxy-revalidate', 's-maxage'].some((name) =>
    directives.has(name),
  )
  const isStated = lifetime !== undefined || headers.has('expires') || directives.has('no-cache')
  const isBinding = isStated && (forbidsStale || ttlSeconds <= 0)
  return { ttlSeconds, initialAgeSeconds, forbidsStale, ttlSecondsMax: isBinding ? ttlSeconds : undefined }
}

/**
 * @param storedSeconds  time since the response arrived
 * @param directives     the request's directives, which can require a newer response or accept a stale one
 */
export function isFresh(
  { ttlSeconds, initialAgeSeconds, forbidsStale }: Freshness,
  storedSeconds: number,
  directives: Directives,
): boolean {
  const leftSeconds = ttlSeconds - storedSeconds
  const maxStale = directives.get('max-stale')
  const staleSeconds = maxStale === true ? Infinity : (parseSeconds(maxStale) ?? 0)
  return (
    initialAgeSeconds + storedSeconds <= (parseSeconds(directives.get('max-age')) ?? Infinity) &&
    leftSeconds >= (parseSeconds(directives.get('min-fresh')) ?? -Infinity) &&
    leftSeconds > (forbidsStale ? 0 : -staleSeconds)
  )
}

/** Larger numbers are treated as this value (RFC 9111, 1.2.2). */
const secondsMax = 2 ** 31

/** Returns undefined for anything but a number. */
function parseSeconds(value: string | true | undefined): number | undefined {
  return typeof value === 'string' && /^\d+$/.test(value) ? Math.min(Number(value), secondsMax) : undefined
}

/**
 * The lifetime runs from `Date` to `Expires`. The time since `Date`, or `Age` if that is greater, is
 * subtracted (RFC 9111, 4.2.1 and 4.2.3). An invalid `Expires` is in the past (5.3).
 */
function secondsUntilExpiry(headers: Fields, ageSeconds: number, nowMs: number): number {
  const expiresMs = parseDate(headers.get('expires'))
  if (expiresMs === undefined) return 0
  const dateMs = parseDate(headers.get('date')) ?? nowMs
  return Math.floor((expiresMs - Math.max(nowMs, dateMs + ageSeconds * 1000)) / 1000)
}

/** Returns undefined for anything but a date. `Date.parse` alone would parse `3600` as a year. */
export function parseDate(value: string | undefined): number | undefined {
  // A date in the form of asctime ends with its year, and is in UTC too (RFC 9110, 5.6.7).
  const atMs = value?.includes(':') ? Date.parse(value.replace(/:\d\d \d{4}$/, '$& GMT')) : Number.NaN
  return Number.isNaN(atMs) ? undefined : atMs
}
