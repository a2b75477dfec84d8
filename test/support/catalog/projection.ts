// A projection that keeps rows by id and records changes.
import type { Row } from '../../../src/base/json.ts'
import type { Projection, ProjectionBuilder } from '../../../src/catalog/catalog.ts'

export class RecordingProjection implements Projection {
  byId: ReadonlyMap<unknown, Row> = new Map<unknown, Row>()
  readonly told: [Row | null, Row | null][] = []

  rebuild(): ProjectionBuilder {
    const rows = new Map<unknown, Row>()
    return {
      add: (row) => {
        rows.set(row.id, row)
        return row
      },
      commit: () => {
        this.byId = rows
      },
    }
  }

  patch(old: Row | null, next: Row | null): void {
    this.told.push([old, next])
    const rows = new Map(this.byId)
    rows.delete(old?.id)
    if (next) rows.set(next.id, next)
    this.byId = rows
  }
}

/** Replaces all rows at once. */
export function fill(projection: Projection, rows: readonly Row[]): void {
  const replacement = projection.rebuild()
  for (const row of rows) replacement.add(row)
  replacement.commit()
}
