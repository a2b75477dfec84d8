// The types of an undo plan. src/admin/history builds the plan from the log, and configuration.ts writes it
// like a file's plan.
import type { Position } from '../../../base/stamp.ts'
import type { UndoReport } from '../../../reports/undo.ts'
import type { StoredRows } from './matching.ts'
import type { Plan } from './plan.ts'

/** The rows that a plan or an undo needs, as of a position in the change log. */
export interface Snapshot {
  readonly stored: StoredRows
  readonly position: Position
}

/** `changes` lists referenced rows before the rows that refer to them. */
export type UndoPlan = Pick<Plan, 'changes' | 'kept' | 'nameOf'> &
  Pick<UndoReport, 'warnings' | 'undoes' | 'openings'> &
  Pick<Snapshot, 'position'>
