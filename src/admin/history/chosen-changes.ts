// Resolves arguments such as `troop undo route orders` or `troop undo --since 10m --by deck` to a set of
// changes. It uses the history search, so `troop history` with the same arguments shows the same changes,
// although it may match more authors (see authors.ts).
import { codeOf, describeError } from '../../base/errors.ts'
import { joinWithAnd } from '../../base/list.ts'
import type { Position } from '../../base/stamp.ts'
import type { Moment, ReportedError } from '../../reports/configuration-change.ts'
import type { UndoRange, UndoRequest } from '../../reports/undo.ts'
import { type AuthorSources, findAuthors } from './authors.ts'
import { type HistoryRequest, readHistory } from './change-history.ts'
import { describeEnds, findPosition } from './moment.ts'
import type { HistorySources } from './subject.ts'
import { maxUndoEvents, undoImpossibleError } from './undo-planner.ts'

const unfilteredRequest: HistoryRequest = {
  subject: undefined,
  change: undefined,
  since: undefined,
  until: undefined,
  actor: undefined,
  tags: [],
  size: 500,
  slice: { skipped: 0, size: 0 },
  showsAll: false,
  showsActivations: false,
}

/** Returns the changes that a request selects, or an error if there are none. */
export async function chooseChanges(
  sources: HistorySources & AuthorSources,
  request: UndoRequest,
): Promise<UndoRange | ReportedError> {
  const { position, since, until = position, actor, tags = [], entity = '', name = '' } = request
  if (since !== undefined) return findMatching(sources, { since, until, actor, tags })
  if (position === undefined) return findLastChange(sources, entity, name)
  const range = { position, until: until as Position }
  if (actor === undefined && tags.length === 0) return range
  const [first, last] = await Promise.all(
    [position, range.until].map((end) => sources.changeLog.changeAt(end)),
  )
  // Leave it to the undo planner to report why the log lacks a change.
  if (!first || !last) return { ...range, only: [] }
  return findMatching(sources, { since: first.first - 1, until, actor, tags })
}

/** The last change of an entity is the first entry that its history shows. */
async function findLastChange(
  sources: HistorySources,
  kind: string,
  name: string,
): Promise<UndoRange | ReportedError> {
  try {
    const [last] = (await readHistory(sources, { ...unfilteredRequest, size: 1, subject: { kind, name } }))
      .data
    return last
      ? { position: last.position }
      : undoImpossibleError(`the log contains no changes to ${kind} ${name}`)
  } catch (error) {
    if (codeOf(error) === 'subject-unknown') return undoImpossibleError(describeError(error))
    throw error
  }
}

async function findMatching(
  sources: HistorySources & AuthorSources,
  filters: Pick<HistoryRequest, 'until' | 'actor' | 'tags'> & { readonly since: Moment },
): Promise<UndoRange | ReportedError> {
  const pruned = await findPruned(sources, filters.since)
  if (pruned) return pruned
  const actors = filters.actor === undefined ? undefined : await findAuthors(sources, filters.actor)
  const actor = actors ? undefined : filters.actor
  const only: Position[] = []
  let until: Moment | null | undefined = filters.until
  // Stop at `maxUndoEvents`, since the undo planner rejects larger ranges.
  while (until !== null && only.length <= maxUndoEvents) {
    const page = await readHistory(sources, { ...unfilteredRequest, ...filters, actor, actors, until })
    only.push(...page.data.map(({ position }) => position))
    until = page.until
  }
  const [newest, oldest] = [only[0], only.at(-1)]
  if (newest !== undefined && oldest !== undefined) return { position: oldest, until: newest, only }
  return undoImpossibleError(
    'the log contains no matching configuration changes',
    actors
      ? `Only changes by ${joinWithAnd(actors)} are included, because the name matches exactly.`
      : 'Run troop history to list the changes.',
  )
}

/**
 * Returns an error if `since` lies before the start of the log. The history just shows what is left, but an
 * undo must not revert only part of the requested range.
 */
async function findPruned({ changeLog }: HistorySources, since: Moment): Promise<ReportedError | undefined> {
  const ends = await changeLog.ends()
  const isKept = ends.oldest === 0 || Number(since) > ends.head
  if (isKept || (await findPosition(changeLog, since, ends)) !== undefined) return undefined
  return undoImpossibleError(`the log does not go back to ${since}: ${describeEnds(ends)}`)
}
