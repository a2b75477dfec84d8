// Typed accessors for the rows of a configuration or a change, by entity type.

import type { ConsumerRow, PluginRow, RouteRow, ServiceRow } from '../../../model/entity-rows.ts'
import type { StoredRows } from '../planning/matching.ts'
import type { Change, Plan } from '../planning/plan.ts'

interface RowByKind {
  readonly services: ServiceRow
  readonly routes: RouteRow
  readonly consumers: ConsumerRow
  readonly plugins: PluginRow
}

export interface ChangeOf<Kind extends keyof RowByKind> extends Change {
  readonly before?: RowByKind[Kind]
  readonly after?: RowByKind[Kind]
}

export function rowsOf<Kind extends keyof RowByKind>(
  rows: StoredRows,
  kind: Kind,
): readonly RowByKind[Kind][] {
  return (rows.get(kind) ?? []) as readonly RowByKind[Kind][]
}

/** Returns the services, routes and plugins as they will be after the apply. */
export function finalRows(plan: Plan): StoredRows {
  const kinds = ['services', 'routes', 'plugins']
  return new Map(kinds.map((kind) => [kind, plan.rowsOf(kind).map(({ row }) => row)]))
}
