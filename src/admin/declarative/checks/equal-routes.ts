// Warns of routes with identical conditions. One of them takes all requests, so the plugins of the others
// never run.
import { isObject, type Json, type JsonObject } from '../../../base/json.ts'
import { type Entry, labelOf } from '../entry.ts'
import { ValueDoubtful } from '../errors.ts'
import type { Report } from '../reading/report.ts'
import { placeOf } from '../yaml/source-locations.ts'

const conditions = ['methods', 'hosts', 'paths', 'headers', 'snis', 'sources', 'destinations', 'expression']

/** Reports the later route of each pair that also shares a protocol. */
export function checkEqualRoutes(entries: readonly Entry[], report: Report): void {
  const firsts = new Map<string, Entry>()
  for (const route of entries.filter(isServedRoute)) {
    const compared = conditions.map((name) => comparable(route.fields[name] ?? null)).join('\n')
    // A route without conditions already fails validation.
    if (compared.trim() === '') continue
    const keys = [route.fields.protocols ?? []].flat().map((protocol) => `${protocol}\n${compared}`)
    const earlier = keys.map((key) => firsts.get(key)).find((entry) => entry !== undefined)
    if (earlier) report.addFault(warningOf(route, earlier))
    for (const key of keys) if (!firsts.has(key)) firsts.set(key, route)
  }
}

function isServedRoute({ entity, references }: Entry): boolean {
  const service = references.get('service')
  return entity.name === 'routes' && !(service && 'entity' in service && service.fields.enabled === false)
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

function warningOf(route: Entry, earlier: Entry): ValueDoubtful {
  const place = { ...placeOf(route.source), entity: labelOf(route) }
  const { file, line } = placeOf(earlier.source)
  const where = `line ${line}${file === place.file ? '' : ` of ${file}`}`
  const message = `${labelOf(earlier)} in ${where} has the same conditions, so only one of them gets the requests`
  return new ValueDoubtful(message, place)
}
