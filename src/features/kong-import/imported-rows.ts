// Collects the rows of an import for the checks that compare rows with each other to find entities that
// cannot work.
import type { Row } from '../../base/json.ts'
import { describeWarning } from '../../model/checks/warnings.ts'
import type { GatewayModel } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { CheckedRows, checkedKinds } from '../../model/warnings/checked-rows.ts'
import { findEntityWarnings } from '../../model/warnings/entity-warnings.ts'

export interface RowWarning {
  readonly entity: Entity
  readonly row: Row
  readonly text: string
}

export class ImportedRows {
  readonly #entities = new Map<Row, Entity>()

  /** Keeps only rows that a node has in memory too. There can be millions of consumer plugins. */
  add(entity: Entity, row: Row): void {
    if (!row.consumer && checkedKinds.some((kind) => kind === entity.name)) this.#entities.set(row, entity)
  }

  async findWarnings(model: GatewayModel): Promise<RowWarning[]> {
    const entityOf = (row: Row) => this.#entities.get(row) as Entity
    const byKind = Map.groupBy(this.#entities.keys(), (row) => entityOf(row).name)
    const rows = new CheckedRows({
      rowsOf: (kind) => byKind.get(kind) ?? [],
      isWritten: () => true,
      nameOf: ({ name, id }) => String(name ?? id),
    })
    return (await findEntityWarnings(rows, model)).map(({ row, hint, ...warning }) => ({
      entity: entityOf(row),
      row,
      text: `${describeWarning(warning)}; ${hint}`,
    }))
  }
}
