// Reports entries (entities declared in a file) that share an id or a unique value. The datastore would
// reject them too, but could not report the line number.
import type { Json } from '../../../base/json.ts'
import { memoize } from '../../../base/memoize.ts'
import type { Entity } from '../../../model/schema.ts'
import { type Entry, labelOf } from '../entry.ts'
import { FileInvalid } from '../errors.ts'
import { keyOf, uniqueKeys } from '../planning/matching.ts'
import type { Report } from '../reading/report.ts'
import { locationOf } from '../yaml/source-locations.ts'

export function findDuplicates(entries: readonly Entry[], report: Report): void {
  const entryIndexes = new Map<Entry, number>(entries.map((entry, number) => [entry, number]))
  const uniqueKeysOf = memoize((entity: Entity) =>
    [['id'], ...uniqueKeys(entity)].map((group) => ({ group, seen: new Map<string, Entry>() })),
  )
  for (const entry of entries) {
    const { entity, fields, references, source } = entry
    const identify = (name: string): Json => {
      const other = references.get(name)
      if (!other) return fields[name] ?? null
      return 'entity' in other ? (entryIndexes.get(other) as number) : { ...other }
    }
    for (const { group, seen } of uniqueKeysOf(entity)) {
      const key = keyOf(group.map(identify))
      if (key === undefined) continue
      const earlier = seen.get(key)
      if (!earlier) seen.set(key, entry)
      else {
        const [field] = group.length === 1 ? group : []
        const first = locationOf(earlier.source)
        const location = { ...locationOf(source), entity: labelOf(entry), ...(field && { field }) }
        const where = `line ${first.line}${first.file === location.file ? '' : ` of ${first.file}`}`
        report.addIssue(
          new FileInvalid(field ? `already used in ${where}` : `already declared in ${where}`, location),
        )
      }
    }
  }
}
