// Warns when a plan would delete rows that plugins have issued, such as tokens. Files and plans do not list
// these rows, but Postgres deletes them with the row that they refer to.

import type { RowReader } from '../../../datastore/rows/store.ts'
import type { Entity } from '../../../model/schema.ts'
import { tableOf } from '../../../model/stored.ts'
import { type Change, referencesOf } from './plan.ts'

/**
 * The most deletions that are examined per reference. Each costs a query, and can add a line to the report.
 */
const maxExaminedDeletions = 50

/** Returns a message for each deletion that also deletes issued rows. */
export async function describeIssuedLosses(
  store: RowReader,
  entities: Iterable<Entity>,
  changes: readonly Change[],
): Promise<string[]> {
  const deletions = Map.groupBy(
    changes.filter(({ action }) => action === 'delete'),
    ({ kind }) => kind,
  )
  const losses: string[] = []
  for (const entity of entities) {
    if (!entity.isIssued) continue
    for (const [column, kind] of referencesOf(entity))
      losses.push(...(await lossesOf(store, entity, column, deletions.get(kind) ?? [])))
  }
  return losses
}

async function lossesOf(
  store: RowReader,
  issued: Entity,
  column: string,
  deletions: readonly Change[],
): Promise<string[]> {
  if (deletions.length === 0 || issued.fields[column]?.on_delete !== 'cascade') return []
  const table = tableOf(issued)
  const [anyRow] = await store.listById(table, { after: null, size: 1 })
  if (!anyRow) return []
  const losses: string[] = []
  for (const { label, before } of deletions.slice(0, maxExaminedDeletions)) {
    const { total } = await store.list(table, { [column]: String(before?.id) }, { size: 1, page: 1 })
    if (total > 0) losses.push(`deleting ${label} also deletes its ${issued.name} (${total})`)
  }
  const [next, ...rest] = deletions.slice(maxExaminedDeletions)
  if (next)
    losses.push(`deleting ${rest.length + 1} more ${next.kind} also deletes any of their ${issued.name}`)
  return losses
}
