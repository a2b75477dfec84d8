// Finds conflicts between converted APIs and existing services, consumers and plugins. A file updates the
// entity of the same name, and global plugins run for new routes, too.
import type { Row } from '../../base/json.ts'
import { gatewayTables } from '../../model/stored.ts'
import type { Notes } from './notes.ts'

type Tables = ReadonlyMap<string, readonly Row[]>

const { consumers, services, plugins } = gatewayTables

/** The tables that `noteOverlaps` reads. */
export const overlappingTables = [consumers, services, plugins]

/**
 * @param converted  by entity
 * @param stored     by table
 */
export function noteOverlaps(converted: Tables, stored: Tables, notes: Notes): void {
  const pairs = (kind: 'consumers' | 'services', key: string) => {
    const byKey = new Map(stored.get(gatewayTables[kind].name)?.map((row) => [row[key], row]))
    return (converted.get(kind) ?? []).flatMap((row) => {
      const other = row[key] ? byKey.get(row[key]) : undefined
      return other ? [[row, other] as const] : []
    })
  }
  for (const [row, other] of pairs('consumers', 'username'))
    if (row.id !== other.id) notes.add('consumer', String(row.username), sameUsername)
  // Services get new ids, so a service from an earlier run is recognized only by its URL.
  for (const [row, other] of pairs('services', 'name'))
    if (urlOf(row) !== urlOf(other)) notes.add('api', String(row.name), sameName)
  if (!converted.has('routes')) return
  for (const { name, enabled, route, service, consumer } of stored.get(plugins.name) ?? [])
    if (enabled && !route && !service && !consumer) notes.add('plugin', String(name), globalPlugin)
}

function urlOf({ protocol, host, port, path }: Row): string {
  return `${protocol}://${host}:${port}${path ?? ''}`
}

const sameUsername = {
  message:
    'services and routes already have a consumer with this name; the two are merged, keeping the credentials of both',
  hint: 'If they are different callers, rename one first.',
}

const sameName = {
  message: 'a service with this name has a different URL; the API replaces it and its route',
  hint: 'If the service is not from an earlier run, rename one first.',
}

const globalPlugin = {
  message: 'is global, so it runs for the new routes even though it does not run for the APIs',
  hint: 'If it should not, configure it for each service that needs it.',
}
