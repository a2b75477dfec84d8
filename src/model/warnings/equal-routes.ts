// Warns of routes with identical conditions. One of them takes all requests, so the plugins of the others
// never run.
import { isObject, type Json, type JsonObject, type Row } from '../../base/json.ts'
import type { CheckedRows, EntityWarning } from './checked-rows.ts'

export const routeConditions = [
  'paths',
  'hosts',
  'methods',
  'headers',
  'snis',
  'sources',
  'destinations',
  'expression',
] as const

/** Reports the later route of each pair that also shares a protocol. */
export function* checkEqualRoutes(rows: CheckedRows): Generator<EntityWarning> {
  const byConditions = new Map<string, Map<string, Row>>()
  for (const row of rows.routes) {
    const values = routeConditions.map((name) => comparable(row[name] ?? null))
    const key = values.join('\n')
    const firsts = byConditions.get(key) ?? new Map<string, Row>()
    byConditions.set(key, firsts)
    const earlier = row.protocols.map((protocol) => firsts.get(protocol)).find((route) => route !== undefined)
    for (const protocol of row.protocols) if (!firsts.has(protocol)) firsts.set(protocol, row)
    if (earlier && rows.source.isWritten(row))
      yield {
        row,
        path: [routeConditions.find((_, at) => values[at] !== '') ?? 'paths'],
        message: `${rows.formatRoutes([earlier], row)} has the same conditions, so only one of them receives the requests`,
        hint: 'delete one of the routes, or give it a different host, path or method',
      }
  }
}

/**
 * Serializes a condition for comparison. The order of values does not affect matching, and an empty list
 * equals null.
 */
function comparable(value: Json): string {
  if (value === null) return ''
  if (Array.isArray(value)) return value.map(comparable).sort().join()
  if (!isObject(value)) return JSON.stringify(value)
  const members = Object.entries(value as JsonObject)
  return members
    .map(([name, inner]) => `${name.toLowerCase()}(${comparable(inner)})`)
    .sort()
    .join(' ')
}
