// An empty value normally means that a setting is not set. It is rejected only if the default would leave the
// Admin API unprotected, or would make the node serve from a different database.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { embeddedDirs } from '../base/os/home.ts'
import { isTokenSetting, requiresToken } from './admin-tokens.ts'
import type { ConfigIssue } from './errors.ts'
import type { Loaded } from './load.ts'
import type { SettingName } from './settings.ts'

export interface EmptyValues {
  readonly faults: ConfigIssue[]
  readonly warnings: ConfigIssue[]
  /** The error that prevents startup if the embedded database has no routes. */
  readonly unlessInUse: ConfigIssue | undefined
}

interface NodeParts {
  readonly hasAdminApi: boolean
  readonly isEmbedded: boolean
  readonly home: string
}

export function checkEmptyValues(loaded: Loaded, { hasAdminApi, isEmbedded, home }: NodeParts): EmptyValues {
  const { values, faults, namesDatabase } = loaded
  const emptySettings = values.role === 'data_plane' || faults.length > 0 ? [] : loaded.blanks
  const issuesOf = (isSelected: (name: string) => boolean, effect: string, alternative: string) =>
    emptySettings
      .filter(({ name }) => isSelected(name.replace(/_file$/, '')))
      .map(({ name, origin }) => {
        const quotes = /:\d+$/.test(origin) ? ', in quotes if that begins with #, & or !' : ''
        return {
          property: name,
          place: origin,
          reason: `is empty, so ${effect}`,
          remedy: `give it a value${quotes}; ${alternative}`,
        }
      })
  const isUnprotected = hasAdminApi && !requiresToken(values) && !values.admin_api_insecure
  // Read tokens do not protect against writes.
  const isReadToken = (name: string) => isUnprotected && name === 'admin_api_read_tokens'
  const isWriteToken = (name: string) =>
    isUnprotected && isTokenSetting(name as SettingName) && !isReadToken(name)
  const isServer = (name: string) =>
    isEmbedded && !namesDatabase && ['postgres.url', 'postgres.host'].includes(name)
  const tokens = issuesOf(isWriteToken, 'the Admin API would not require a token', withoutToken)
  const readers = issuesOf(isReadToken, 'the Admin API does not require a token', withoutToken)
  const servers = issuesOf(
    isServer,
    'the node would use an embedded Postgres that has no routes',
    withEmbedded,
  )
  if (servers.length === 0 || !hasEmbeddedData(loaded, home))
    return { faults: [...tokens, ...servers], warnings: readers, unlessInUse: undefined }
  const serverWarnings = issuesOf(
    isServer,
    'the node uses its embedded Postgres, and starts only if that has routes',
    withEmbedded,
  )
  return { faults: tokens, warnings: [...readers, ...serverWarnings], unlessInUse: servers[0] }
}

const withoutToken =
  'to run without a token, remove it, or set admin_api_insecure: true (TROOP_ADMIN_API_INSECURE=true)'
const withEmbedded = 'to use the embedded Postgres, remove it, or set database: off (TROOP_DATABASE=off)'

function hasEmbeddedData({ values }: Loaded, home: string): boolean {
  const configuredDir =
    values['postgres.embedded_dir'] ?? (values.kong_env ? join(values.working_dir, 'postgres') : undefined)
  return (configuredDir === undefined ? Object.values(embeddedDirs(home)) : [configuredDir]).some((dir) =>
    existsSync(join(dir, 'data')),
  )
}
