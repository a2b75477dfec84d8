// An undo is a plan like that of a file. The folder `history` makes it from the log, and configuration.ts writes it.
import type { Position } from '../base/stamp.ts'
import type { ReportedError } from '../reports/configuration-change.ts'
import type { UndoRange, UndoReport } from '../reports/undo.ts'
import type { StoredRows } from './matching.ts'
import type { Plan } from './plan.ts'

/** All rows of the configuration, as of a position. */
export interface Snapshot {
  readonly stored: StoredRows
  readonly position: Position
}

/** Rows that others refer to come first in `changes`. */
export type UndoPlan = Pick<Plan, 'changes' | 'kept' | 'nameOf'> &
  Pick<UndoReport, 'warnings' | 'undoes' | 'openings'>

export interface UndoPlanning {
  /** @returns  errors if the changes cannot be taken back */
  plan(range: UndoRange, snapshot: Snapshot): Promise<UndoPlan | ReportedError[]>
}
