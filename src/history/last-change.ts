// Finds the change that people mean by `troop undo route orders`.
import { codeOf, describeError } from '../base/errors.ts'
import type { Position } from '../base/stamp.ts'
import type { ReportedError } from '../reports/configuration-change.ts'
import { readHistory } from './change-history.ts'
import type { HistorySources } from './subject.ts'
import { impossible } from './undo-planner.ts'

const everything = { change: undefined, since: undefined, until: undefined, actor: undefined, tags: [] }

/** Returns the position of the first entry that the history of the entity shows, or why it has no entry. */
export async function findLastChange(
  sources: HistorySources,
  kind: string,
  name: string,
): Promise<Position | ReportedError> {
  const newest = { size: 1, slice: { skipped: 0, size: 1 }, showsAll: false }
  try {
    const { data } = await readHistory(sources, { ...everything, ...newest, subject: { kind, name } })
    return data[0]?.position ?? impossible(`the log has no change of ${kind} ${name}`)
  } catch (error) {
    if (codeOf(error) === 'subject-unknown') return impossible(describeError(error))
    throw error
  }
}
