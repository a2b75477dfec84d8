// The cache key: requests with the same key get the same stored response.
import { type CacheKey, SharedCache } from '../../base/shared-cache.ts'
import type { PluginRequest } from '../plugin.ts'
import { Parameters } from '../query.ts'

export interface KeyConfig {
  /** Null: all parameters. */
  readonly vary_query_params: readonly string[] | null
  readonly vary_headers: readonly string[] | null
  readonly ignore_uri_case: boolean | null
}

/** @param body  of the request */
export function cacheKeyOf(
  request: PluginRequest,
  config: KeyConfig,
  plugin: string,
  body: Buffer,
): CacheKey {
  const { method, host, path, query, headers, incoming, route, service, consumer, credential } = request
  const url = query === undefined ? path : `${path}?${parametersOf(query, config.vary_query_params)}`
  const varying = (config.vary_headers ?? []).map((name) => headers.all(name))
  const parts = [
    ...[plugin, route?.id, service?.id, method, host, config.ignore_uri_case ? url.toLowerCase() : url],
    // Callers must not get each other's responses, even with the same consumer or without one.
    ...[consumer?.id, credential?.id, request.callerToken, incoming.headers.all('authorization')],
    // Upstreams compress for clients that accept the encoding.
    ...[headers.all('accept-encoding'), varying, body.toString('latin1')],
  ]
  return SharedCache.keyOf(JSON.stringify(parts))
}

/** Sorted by name. */
function parametersOf(query: string, names: readonly string[] | null): string {
  const parameters = new Parameters(query)
  if (names) return JSON.stringify(names.map((name) => parameters.values(name)))
  parameters.sort()
  return parameters.text ?? ''
}
