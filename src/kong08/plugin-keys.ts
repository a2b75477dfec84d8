// Maps the plugin keys of Kong 0.8 to Troop's. Kong has an entry per plugin and API,
// `plugins:<name>:<api>[:<consumer>]`; Troop has one per API, `plugins:<api>`, and one per consumer,
// `consumer_plugins:<consumer>`.
import type { Json, Row } from '../base/json.ts'

export interface PluginKey {
  /** The key of Troop's entry. */
  readonly key: string
  readonly name: string
  readonly api: string
}

/** The value that Kong 0.8 caches for a plugin that is not configured. */
const noPlugin: Json = { null: true }

/** Returns undefined for other keys. In Troop's own keys an id follows the prefix, in Kong's a name. */
export function parsePluginKey(key: string): PluginKey | undefined {
  const [prefix, name, api, consumer, ...more] = key.split(':')
  if (prefix !== 'plugins' || !name || isUuid(name) || api === undefined || more.length > 0) return undefined
  return { key: consumer === undefined ? `plugins:${api}` : `consumer_plugins:${consumer}`, name, api }
}

/** Returns the plugin of the API itself, else the one for all APIs. */
export function kongCacheValue(rows: readonly Row[], { name, api }: PluginKey): Json {
  const named = rows.filter((row) => row.name === name)
  const at = (api: string | null) => named.find((row) => (row.api_id ?? null) === api)
  return at(api) ?? at(null) ?? noPlugin
}

function isUuid(text: string): boolean {
  return /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text)
}
