// Reports the changes of rows as a plan does, field by field, but without any secret.

import { yieldToEventLoop } from '../../base/event-loop.ts'
import type { Row } from '../../base/json.ts'
import { users } from '../../model/entities/users.ts'
import type { Entity } from '../../model/schema.ts'
import { maskRow } from '../../model/secrets/masked-row.ts'
import { tableOf } from '../../model/stored.ts'
import type { ReportedChange } from '../../reports/configuration-change.ts'
import { foreignFields } from '../declarative/entry.ts'
import { reportChange } from '../declarative/planning/change-report.ts'
import { differingFields } from '../declarative/planning/comparison.ts'
import { RowLabels } from '../declarative/planning/row-labels.ts'
import { findDeletions } from './change-search.ts'
import type { HistorySources } from './subject.ts'

/** A row's old and new version. One of them is null if the row was created or deleted. */
export interface RowStep {
  readonly entity: Entity
  readonly old: Row | null
  readonly new: Row | null
}

/** Rows per query, and per event loop iteration. They take about 20 ms. */
const batchSize = 200

/** Returns a report for each step. Rows that the steps refer to are labelled with their most recent name. */
export async function reportSteps(
  sources: HistorySources,
  steps: readonly RowStep[],
): Promise<ReportedChange[]> {
  const reports: ReportedChange[] = []
  const entities = new Map([[users.name, users], ...sources.model.entities])
  for (let start = 0; start < steps.length; start += batchSize) {
    const batch = steps.slice(start, start + batchSize)
    const referred = await readReferred(sources, batch)
    const labels = new RowLabels(entities, (kind) => referred.get(kind) ?? [])
    reports.push(...batch.map((step) => reportStep(step, labels, sources.showsCustomStrings === true)))
    await yieldToEventLoop()
  }
  return reports
}

function reportStep(
  { entity, old, new: next }: RowStep,
  labels: RowLabels,
  showsCustomStrings: boolean,
): ReportedChange {
  const change = {
    action: old && next ? 'update' : next ? 'create' : 'delete',
    kind: entity.name,
    label: labels.of(entity.name, maskRow(entity, (old ?? next) as Row, !showsCustomStrings)),
    ...(old && { before: old }),
    ...(next && { after: next }),
    fields: old && next ? differingFields(entity, old, next) : [],
  } as const
  return reportChange(change, entity, (kind, id) => labels.nameOf(kind, id) ?? id, { showsCustomStrings })
}

/**
 * Returns the masked rows that labels mention, by kind. A route without a name is labelled with its service.
 */
async function readReferred(sources: HistorySources, steps: readonly RowStep[]): Promise<Map<string, Row[]>> {
  const referred = new Map<string, Row[]>()
  const requested = new Set<string>()
  let rows = steps.flatMap(({ entity, old, new: next }) => [old, next].map((row) => ({ entity, row })))
  while (rows.length > 0) {
    const references = rows.flatMap(({ entity, row }) => referencesIn(entity, row))
    rows = []
    for (const [kind, all] of Map.groupBy(references, ({ kind }) => kind)) {
      const ids = [...new Set(all.map(({ id }) => id))].filter((id) => !requested.has(`${kind} ${id}`))
      for (const id of ids) requested.add(`${kind} ${id}`)
      const entity = sources.model.entities.get(kind) as Entity
      const found = await readLatestVersions(sources, entity, ids)
      referred.set(kind, [
        ...(referred.get(kind) ?? []),
        ...found.map((row) => maskRow(entity, row, !sources.showsCustomStrings)),
      ])
      rows.push(...found.map((row) => ({ entity, row })))
    }
  }
  return referred
}

function referencesIn(entity: Entity, row: Row | null): { kind: string; id: string }[] {
  return foreignFields(entity).flatMap(([field, kind]) =>
    row?.[field] ? [{ kind, id: String(row[field]) }] : [],
  )
}

async function readLatestVersions(
  { store, changeLog }: HistorySources,
  entity: Entity,
  ids: readonly string[],
): Promise<readonly Row[]> {
  if (ids.length === 0) return []
  const table = tableOf(entity)
  const byId = { prefix: table.name, by: ['id'] }
  const { value: present } = await store.find(
    table,
    byId,
    ids.map((id) => [id]),
    'primary',
  )
  const missing = ids.filter((id) => !present.some((row) => row.id === id))
  const deletions = missing.length > 0 ? await findDeletions(changeLog, table.name, missing) : []
  return [...deletions.map(({ old }) => old as Row), ...present]
}
