// Determines which consumers must be read to plan a set of files. See relevant-rows.ts.
import type { Json } from '../../../base/json.ts'
import { configuredKinds, hasAllTags } from '../../../model/stored.ts'
import { Matching } from './matching.ts'
import type { PlanOptions } from './plan.ts'
import type { RelevantRows } from './relevant-rows.ts'

/** @param options  `stored` holds the rows that have been read so far, which decide the ids of the entries */
export function selectRowsForFiles(
  relevantRows: RelevantRows,
  { entities, entries, stored, scope }: Omit<PlanOptions, 'nowMs' | 'random'>,
): void {
  const matching = new Matching(entities, entries, stored)
  for (const entry of entries) {
    const { entity, fields, references } = entry
    const row: Record<string, Json> = { ...fields, id: matching.of(entry).id }
    for (const [field, other] of references) {
      row[field] = matching.referenceOf(entry, field) ?? null
      if ('kind' in other) relevantRows.add(other.kind, other.by, other.value)
    }
    // The secret may not be hashed yet, and must not reach Postgres.
    if (entity.hashed) row[entity.hashed.name] = null
    relevantRows.addRow(entity, row)
    relevantRows.add(entity.name, 'id', matching.derivedIdOf(entry))
  }

  const matched = new Set(entries.map((entry) => matching.of(entry).stored))
  const [tags, created] = [scope.tags ?? [], new Set(scope.created)]
  for (const kind of configuredKinds(entities).filter((kind) => !relevantRows.partialKinds.includes(kind)))
    for (const row of stored.get(kind) ?? []) {
      const isManaged = created.has(`${kind} ${row.id}`) || (tags.length > 0 && hasAllTags(row, tags))
      const idDisappears = matched.has(row) ? matching.finalId(kind, row.id as string) !== row.id : isManaged
      if (idDisappears) relevantRows.addReferrers(kind, row.id)
    }
}
