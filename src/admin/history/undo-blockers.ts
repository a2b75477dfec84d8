// Builds the errors for rows that block an undo, each with the change that caused it and its author.
import type { Row } from '../../base/json.ts'
import type { Position } from '../../base/stamp.ts'
import type { LoggedChange } from '../../event-log/event-pages.ts'
import { tableOf } from '../../model/stored.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'
import { errorOf } from '../declarative/configuration.ts'
import { labelOf } from '../declarative/entry.ts'
import type { ChangeLog, ChangeWithEvents } from './change-log.ts'
import { findNewest } from './change-search.ts'
import type { UndoBlocker } from './inverse.ts'

/**
 * The most rows that are listed individually. Each costs two queries, and nobody would read a longer list.
 */
const maxListed = 20

const code = 'rows-changed'

const verbs: Readonly<Record<string, string>> = { create: 'created', update: 'changed', delete: 'deleted' }

interface Undone {
  /** The last position of the changes that are to be undone. */
  readonly until: Position
  /** The changes within the range that are not being undone. */
  readonly skipped: readonly ChangeWithEvents[]
}

export async function describeBlockers(
  changeLog: ChangeLog,
  blockers: readonly UndoBlocker[],
  undone: Undone,
): Promise<ReportedError[]> {
  const errors: ReportedError[] = []
  for (const blocker of blockers.slice(0, maxListed)) errors.push(await describe(changeLog, blocker, undone))
  if (blockers.length <= maxListed) return errors
  return [
    ...errors,
    errorOf({ code, message: `${blockers.length - maxListed} more entities block the undo` }),
  ]
}

async function describe(changeLog: ChangeLog, blocker: UndoBlocker, undone: Undone): Promise<ReportedError> {
  const { entity, id, reason } = blocker
  const newest = await findNewest(changeLog, tableOf(entity).name, 'id', id)
  const event = newest && newest.position > undone.until ? newest : lastSkipped(undone, id)
  const change = event && (await changeLog.changeAt(event.position))
  const fields = (newest?.old ?? newest?.new ?? { id }) as Row
  const label = blocker.label ?? labelOf({ entity, fields, references: new Map() })
  if (!event || !change) {
    const message = `${label} was changed outside the log, for example by a migration or a restore`
    return errorOf({ code, message: reason ? `${label} blocks the undo: ${reason}` : message, entity: label })
  }
  const act = `${change.actor ?? 'someone'} ${verbs[event.operation]} ${label}`
  const when = `in change ${change.position} at ${new Date(change.atMs).toISOString()}`
  const hint = `Undo that change first: troop undo ${change.position}`
  return errorOf({ code, message: `${act} ${when}${reason ? `, and ${reason}` : ''}`, hint, entity: label })
}

function lastSkipped({ skipped }: Undone, id: string): LoggedChange | undefined {
  return skipped.flatMap(({ events }) => events).findLast(({ old, new: next }) => (next ?? old)?.id === id)
}
