// The history of the configuration: the author, the time and the fields of each change.

import type { Position } from '../../base/stamp.ts'
import { isActivation, type RowChange } from '../../event-log/event.ts'
import { users } from '../../model/entities/users.ts'
import type { Entity } from '../../model/schema.ts'
import { tableOf } from '../../model/stored.ts'
import type { Moment, ReportedChange } from '../../reports/configuration-change.ts'
import type { HistoryEntry, HistoryPage } from '../../reports/history.ts'
import { automaticActors } from '../../reports/users.ts'
import { type ChangeSearch, type FoundChange, searchChanges } from './change-search.ts'
import { PastUnknown } from './errors.ts'
import { describeEnds, findPosition } from './moment.ts'
import { reportSteps } from './row-reports.ts'
import { findSubject, type HistorySources, parseEntityType } from './subject.ts'

export interface HistoryRequest extends Pick<ChangeSearch, 'size' | 'slice' | 'actor' | 'actors' | 'tags'> {
  readonly subject: { readonly kind: string; readonly name: string } | undefined
  /** Only the changes of this row, without those of its children. The id may have any form. */
  readonly row?: { readonly kind: string; readonly id: string } | undefined
  /** Only the change that has an event at this position. */
  readonly change: Position | undefined
  /** Only changes after this change number or time. */
  readonly since: Moment | undefined
  readonly until: Moment | undefined
  /** Whether to include sessions, tokens, sign-ins and other writes caused by plugins or by expiration. */
  readonly showsAll: boolean
  /** Whether to include keyring activations. Default: true. */
  readonly showsActivations?: boolean
}

/** @throws {SubjectUnknown} {PastUnknown} {DatastoreAway} {DatastoreError} */
export async function readHistory(sources: HistorySources, request: HistoryRequest): Promise<HistoryPage> {
  const { subject, row } = request
  const showsAll = request.showsAll || request.change !== undefined
  const known = [...sources.model.entities.values(), ...(sources.showsUsers ? [users] : [])]
  const entities = row
    ? [known.find(({ name }) => name === row.kind) ?? parseEntityType(sources.model, row.kind)]
    : known.filter(({ isIssued }) => showsAll || !isIssued)
  const byTable = new Map(entities.map((entity) => [tableOf(entity).name, entity]))
  const { changes, until } = await searchChanges(sources.changeLog, {
    showsActivations: true,
    ...request,
    ...(await rangeOf(sources, request)),
    tables: [...byTable.keys()],
    ids: row ? [row.id] : subject && (await findSubject(sources, subject.kind, subject.name)),
    rowId: row?.id,
    hiddenActors: showsAll ? [] : automaticActors,
  })
  return { data: await toEntries(sources, changes, byTable), until }
}

async function rangeOf(
  { changeLog }: HistorySources,
  { change, since, until }: HistoryRequest,
): Promise<Pick<ChangeSearch, 'after' | 'until'>> {
  const ends = await changeLog.ends()
  if (change !== undefined) {
    const found = await changeLog.changeAt(change)
    if (!found) throw new PastUnknown(`the log does not contain change ${change}: ${describeEnds(ends)}`)
    return { after: found.first - 1, until: found.position }
  }
  const clampToLog = async (moment: Moment) =>
    (await findPosition(changeLog, moment, ends)) ?? (Number(moment) > ends.head ? ends.head : ends.oldest)
  return {
    after: since === undefined ? ends.oldest : await clampToLog(since),
    until: until === undefined ? ends.head : await clampToLog(until),
  }
}

async function toEntries(
  sources: HistorySources,
  changes: readonly FoundChange[],
  byTable: ReadonlyMap<string, Entity>,
): Promise<HistoryEntry[]> {
  const events = changes.flatMap(({ events }) => events).filter((event) => !isActivation(event))
  const steps = events.map((event) => ({ ...event, entity: byTable.get(event.entity) as Entity }))
  const reports = await reportSteps(sources, steps)
  return changes.map(({ position, first, atMs, actor, message, rows, events }) => {
    const at = new Date(atMs).toISOString()
    const reported = events.some(isActivation)
      ? events.map(reportActivation)
      : reports.splice(0, events.length)
    return { position, first, at, actor, message, rows, changes: reported }
  })
}

function reportActivation({ old, new: next }: RowChange): ReportedChange {
  const key = { old: old?.key ?? null, new: next?.key ?? null }
  const fields = key.old === key.new ? {} : { key }
  return { action: 'update', entity: 'keyring', id: 'keyring', name: null, label: 'keyring', fields }
}
