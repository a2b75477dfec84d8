// Of routes with the same conditions, one takes all requests. The plugins of the others then never run.
import { isObject, type Json, type JsonObject } from '../base/json.ts'
import { type Entry, labelOf } from './entry.ts'
import { ValueDoubtful } from './errors.ts'
import { placeOf } from './places.ts'
import type { Report } from './report.ts'

const conditions = ['methods', 'hosts', 'paths', 'headers', 'snis', 'sources', 'destinations', 'expression']

/** Warns of each route that has the conditions of an earlier one. */
export function checkEqualRoutes(entries: readonly Entry[], report: Report): void {
  const firsts = new Map<string, Entry>()
  for (const route of entries.filter(isServedRoute)) {
    const compared = conditions.map((name) => comparable(route.fields[name] ?? null)).join('\n')
    // Such a route has an error of its own.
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

/** The order of values does not matter to a match, and an empty list is no condition. */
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
