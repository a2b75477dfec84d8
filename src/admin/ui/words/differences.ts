// What differs between two rows, field by field.
import { isObject, type Json, type Row } from '../../../base/json.ts'
import type { ReportedField } from '../../../reports/configuration-change.ts'
import { documentBytes, formatSize, holdsDocument } from '../../../reports/schema-documents.ts'
import { referencedKinds } from '../kinds.ts'
import { nameOf } from '../state/names.ts'
import { capitalized } from './numbers.ts'

export interface Difference {
  readonly label: string
  /** For a list, only the elements that were removed or added. */
  readonly removed: readonly string[]
  readonly added: readonly string[]
}

export const mask = '******'

/** Fields that the gateway sets, which are not shown. */
const implied = ['id', 'created_at', 'updated_at']

const spellings: Readonly<Record<string, string>> = {
  snis: 'server names',
  cert: 'certificate',
  active: 'health check',
  passive: 'passive check',
}

/** Labels by field path, for fields whose names are unclear. */
const labels: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    ['second', 'minute', 'hour', 'day', 'month', 'year'].map((period) => [
      `config.${period}`,
      `Per ${period}`,
    ]),
  ),
  'config.limit_by': 'Limit by',
  'config.tos_accepted': 'Terms accepted',
  'config.policy': 'Counter policy',
  'healthchecks.active.healthy.interval': 'Seconds between checks',
  'healthchecks.active.unhealthy.interval': 'Seconds between checks while unhealthy',
  'healthchecks.active.healthy.successes': 'Successful checks until healthy',
  'healthchecks.active.unhealthy.tcp_failures': 'Failed connections until unhealthy',
  'healthchecks.active.unhealthy.timeouts': 'Timeouts until unhealthy',
  'healthchecks.active.unhealthy.http_failures': 'Errors until unhealthy',
}

/** @param path  the dot-separated path of a field */
export function labelOf(path: string): string {
  if (Object.hasOwn(labels, path)) return labels[path] as string
  const names = path.replace(/^(config|healthchecks)\./, '').split('.')
  const text = names
    .map((name) => spellings[name] ?? name.replaceAll('_', ' ').replace('uris', 'URIs'))
    .join(', ')
    .replace(/^(add|append|remove|rename|replace),/, '$1')
  return capitalized(
    text.replace(
      /\b(tls|https?|tcp|udp|ssl|ldap|uri|sni|srv|ttl|id|ca|rsa|dn|api|url|ip|json|jwt|jwks|pkce|eab)\b/g,
      (word) => word.toUpperCase(),
    ),
  )
}

export function differenceOf(path: string, before: Json = null, after: Json = null): Difference {
  const [old, next] = [linesOf(path, before), linesOf(path, after)]
  const [removed, added] = [
    old.filter((line) => !next.includes(line)),
    next.filter((line) => !old.includes(line)),
  ]
  // Nothing differs visibly if a list was reordered or a secret changed. Show both sides in full then.
  const looksEqual = removed.length + added.length === 0
  return { label: labelOf(path), removed: looksEqual ? old : removed, added: looksEqual ? next : added }
}

/** Lists the headers that differ, even if their masked values look equal. */
export function reportedDifference(path: string, field: ReportedField): Difference {
  const { old, new: next, changed, old_bytes, new_bytes } = field
  const sizeLines = (bytes?: number) => (bytes === undefined ? [] : [formatSize(bytes)])
  if (old_bytes || new_bytes)
    return { label: labelOf(path), removed: sizeLines(old_bytes), added: sizeLines(new_bytes) }
  if (!changed) return differenceOf(path, old, next)
  const pairs = changed.map((name) => `${name}:${mask}`)
  const pairsIn = (list: Json) => pairs.filter((pair) => !Array.isArray(list) || list.includes(pair))
  return { label: labelOf(path), removed: pairsIn(old), added: pairsIn(next) }
}

/** @param changed  columns that count as different, although their masks are equal */
export function differencesOf(
  before: Row | null,
  after: Row | null,
  changed: readonly string[] = [],
): Difference[] {
  const names = [...new Set([before, after].flatMap((row) => Object.keys(row ?? {})))]
  return names
    .filter((name) => !implied.includes(name))
    .flatMap((name) => {
      const found = compare(name, before?.[name] ?? null, after?.[name] ?? null)
      if (found.length > 0 || !changed.includes(name)) return found
      return [{ label: labelOf(name), removed: [], added: ['new secret value'] }]
    })
}

function compare(path: string, before: Json, after: Json): Difference[] {
  if (isSame(before, after)) return []
  // The names within `headers` are part of its value, not separate fields.
  const isOneValue = path in referencedKinds || path === 'headers'
  if (isOneValue || ![before, after].every((value) => value === null || isObject(value)))
    return [differenceOf(path, before, after)]
  const [old, next] = [before, after].map((value) => (value ?? {}) as Row) as [Row, Row]
  const names = new Set([...Object.keys(old), ...Object.keys(next)])
  return [...names].flatMap((name) => compare(`${path}.${name}`, old[name] ?? null, next[name] ?? null))
}

/** An empty list or map is the same as none. */
export function isSame(one: Json = null, other: Json = null): boolean {
  const textOf = (value: Json) => JSON.stringify(value).replace(/^(\[\]|\{\})$/, 'null')
  return textOf(one) === textOf(other)
}

/** Returns undefined unless the value is a document that this token can read. */
export function documentSize(path: string, value: Json): string | undefined {
  const isDocument = holdsDocument(path) && typeof value === 'string' && value !== mask
  return isDocument ? formatSize(documentBytes(value)) : undefined
}

function linesOf(path: string, value: Json): readonly string[] {
  if (value === null) return []
  const size = documentSize(path, value)
  if (size) return [size]
  if (Array.isArray(value)) return value.map((one) => (typeof one === 'string' ? one : JSON.stringify(one)))
  const kind = referencedKinds[path]
  const isId = typeof value === 'string' && /^[\da-f-]{36}$/.test(value)
  if (kind && (isId || (isObject(value) && value.id))) return [nameOf(kind, value)]
  if (!isObject(value)) return [typeof value === 'boolean' ? (value ? 'yes' : 'no') : String(value)]
  if (kind) return Object.values(value).map(String)
  return Object.entries(value).flatMap(([name, inner]) =>
    linesOf('', inner).map((line) => `${name}: ${line}`),
  )
}
