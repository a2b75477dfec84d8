// The tables that data planes may write. Their rows are issued to callers, and are not configuration.
import { kong08Plugins } from '../../kong08/plugins/plugins.ts'
import type { Table } from '../../model/tables/define.ts'
import type { Plugin } from '../../plugins/api/plugin.ts'

/**
 * Listed by hand: acme's tables count as issued too, and hold account keys, which data planes must not write.
 */
const shipped: ReadonlySet<string> = new Set([
  'gateway_sessions',
  'gateway_oauth2_tokens',
  'gateway_oauth2_authorization_codes',
  'oauth2_tokens',
  'oauth2_authorization_codes',
])

/** @param plugins  the plugins for Kong 0.8 APIs, both shipped and custom */
export function isIssuedToCallers(table: Table, plugins: readonly Plugin[]): boolean {
  if (shipped.has(table.name)) return true
  const isCustom = plugins.some(
    (plugin) => !kong08Plugins.includes(plugin) && plugin.entities.includes(table),
  )
  return isCustom && (table.issued === true || table.logged === false)
}
