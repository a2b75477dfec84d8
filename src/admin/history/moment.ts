// Resolves a moment (a change number or a time given by a user) to a log position between two changes.
import type { Position } from '../../base/stamp.ts'
import type { Moment } from '../../reports/configuration-change.ts'
import type { ChangeLog, LogEnds } from './change-log.ts'
import { PastUnknown } from './errors.ts'

/**
 * A position inside a change resolves to the end of that change. A time inside a change resolves to just
 * before it, since it was not committed yet.
 * @returns  undefined for a moment outside the log
 */
export async function findPosition(
  log: ChangeLog,
  moment: Moment,
  ends: LogEnds,
): Promise<Position | undefined> {
  if (moment === ends.oldest) return moment
  if (typeof moment === 'number') return (await log.changeAt(moment))?.position
  const position = await log.positionAt(Date.parse(moment))
  if (position === undefined || position === ends.oldest) return position
  const change = await log.changeAt(position)
  return change && (change.position === position ? position : change.first - 1)
}

/** @throws {PastUnknown} for a moment outside of the log */
export async function requirePosition(log: ChangeLog, moment: Moment): Promise<Position> {
  const ends = await log.ends()
  const position = await findPosition(log, moment, ends)
  if (position !== undefined) return position
  const requested = typeof moment === 'number' ? `change ${moment}` : moment
  throw new PastUnknown(`the log does not contain ${requested}: ${describeEnds(ends)}`)
}

export function describeEnds({ oldest, oldestAtMs, head }: LogEnds): string {
  return `its oldest change is ${oldest}, from ${new Date(oldestAtMs).toISOString()}, and its newest is ${head}`
}
