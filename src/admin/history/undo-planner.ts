// Plans an undo: reads the changes from the log and checks that their events still fit the tables. Returns
// errors if the undo is not possible.
import type { Clock } from '../../base/clock.ts'
import type { Row } from '../../base/json.ts'
import { joinWithAnd } from '../../base/list.ts'
import type { Position } from '../../base/stamp.ts'
import type { LoggedChange } from '../../event-log/event-pages.ts'
import type { PluginRow, Unchecked } from '../../model/entity-rows.ts'
import { Fault } from '../../model/fault.ts'
import type { GatewayModel } from '../../model/model.ts'
import type { Entity } from '../../model/schema.ts'
import { configuredKinds, tableOf } from '../../model/stored.ts'
import type { ReportedError } from '../../reports/configuration-change.ts'
import { describeLogReach } from '../../reports/log-reach.ts'
import { nameOfRange, type UndoRange } from '../../reports/undo.ts'
import { fileActor } from '../declarative/applied-file.ts'
import { errorOf, type UndoPlanning } from '../declarative/configuration.ts'
import type { ConfigurationReader } from '../declarative/configuration-reader.ts'
import { RelevantRows } from '../declarative/planning/relevant-rows.ts'
import type { UndoPlan } from '../declarative/planning/undo-plan.ts'
import { findOpenings, needsHistory, restoresConsumer } from './access-widening.ts'
import type { ChangeLog, ChangeWithEvents } from './change-log.ts'
import { type Inverse, invert } from './inverse.ts'
import { withoutPluginIssuedChanges } from './issued-changes.ts'
import { emptySecurityHistory, readSecurityHistory } from './previous-security-plugins.ts'
import { describeBlockers } from './undo-blockers.ts'
import { selectRowsForUndo } from './undo-relevant-rows.ts'

export interface UndoPlannerOptions {
  readonly changeLog: ChangeLog
  readonly model: GatewayModel
  readonly clock: Clock
}

/** All events of a range are in memory at once. The limit is five times the entity limit of a file. */
export const maxUndoEvents = 100_000

const lossHint = 'A Postgres restore or failover discards the newest changes along with their events.'

export class UndoPlanner implements UndoPlanning {
  readonly #options: UndoPlannerOptions
  /** The entities of the configuration, by the names of their tables. */
  readonly #entities: ReadonlyMap<string, Entity>

  constructor(options: UndoPlannerOptions) {
    const { entities } = options.model
    const configured = configuredKinds(entities).map((kind) => entities.get(kind) as Entity)
    this.#options = options
    this.#entities = new Map(configured.map((entity) => [tableOf(entity).name, entity]))
  }

  async plan(range: UndoRange, reader: ConfigurationReader): Promise<UndoPlan | ReportedError[]> {
    const all = await this.#read(range)
    if (!Array.isArray(all)) return [all]
    const { logged = [], skipped = [] } = groupByChoice(all, range)
    const changes = withoutPluginIssuedChanges(logged, this.#entities)
    const events = changes.flatMap((change) => change.events)
    const irreversibleError = this.#findIrreversible(logged, range)
    if (irreversibleError) return [irreversibleError]

    const { changeLog, model, clock } = this.#options
    const relevantRows = new RelevantRows(model.entities)
    const { stored, position: head } = await reader.read(relevantRows, (rows) =>
      selectRowsForUndo(relevantRows, this.#entities, events, rows),
    )
    // Postgres can fail over between the two reads.
    if (head < (all.at(-1)?.position ?? 0)) return [changeLostError(range.position)]
    const nowMs = clock.now()
    const inverse = invert({ entities: model.entities, stored, nowMs, events })
    const undone = { until: events.at(-1)?.position ?? head, skipped }
    const errors = [
      ...(await describeBlockers(changeLog, inverse.blockers, undone)),
      ...this.#findMissingPlugins(inverse),
    ]
    if (errors.length > 0) return errors
    const restored = inverse.changes.filter(restoresConsumer).map(({ after }) => after?.id as string)
    const history = inverse.changes.some(needsHistory)
      ? await readSecurityHistory(changeLog, events, head, restored)
      : emptySecurityHistory
    return {
      position: head,
      changes: inverse.changes,
      kept: inverse.kept,
      nameOf: (kind, id) => inverse.labels.nameOf(kind, id) ?? id,
      warnings: [...this.#warnOfSkippedTables(events), ...warnOfAppliedFile(changes)],
      undoes: changes
        .filter((change) => this.#isConfiguration(change))
        .map(({ position, actor, atMs }) => ({ position, actor, at: new Date(atMs).toISOString() })),
      openings: findOpenings(inverse, { model, stored, history, nowMs }),
    }
  }

  async #read(range: UndoRange): Promise<ChangeWithEvents[] | ReportedError> {
    const { changeLog } = this.#options
    const { position, until = position, digest } = range
    const { head } = await changeLog.ends()
    if (position > head && digest) return changeLostError(position)
    if (until > head)
      return undoImpossibleError(`there is no change ${until}: the log ends at ${head}`, lossHint)
    const [first, last] = await Promise.all([changeLog.changeAt(position), changeLog.changeAt(until)])
    if (!first || !last) return this.#prunedError(position)
    const count = last.position - first.first + 1
    if (count > maxUndoEvents)
      return undoImpossibleError(
        `an undo can read at most ${maxUndoEvents} events, but ${nameOfRange(range)} has ${count}`,
      )
    const changes = await changeLog.read(first.first - 1, last.position)
    const isComplete = changes.reduce((sum, { events }) => sum + events.length, 0) === count
    if (!isComplete) return this.#prunedError(position)
    // Compare the digest on the very events that will be inverted, since a failover can happen between two
    // queries.
    const named = changes[0]?.events.find((event) => event.position === position)
    return digest && named?.digest !== digest ? changeLostError(position) : changes
  }

  async #prunedError(position: Position): Promise<ReportedError> {
    const { changeLog } = this.#options
    const [{ oldest }, reach] = await Promise.all([changeLog.ends(), changeLog.reach()])
    const message = `the log no longer contains change ${position}: its oldest change starts at ${oldest + 1}`
    const counted = reach.limit === 'log.keep_events' ? ' Tokens and sessions also count as events.' : ''
    return undoImpossibleError(message, `The log reaches ${describeLogReach(reach)}.${counted}`)
  }

  /**
   * A later migration prevents an undo only if it has altered its tables, so changes from before an upgrade
   * can be undone.
   */
  #findIrreversible(changes: readonly ChangeWithEvents[], range: UndoRange): ReportedError | undefined {
    for (const { position, events } of changes) {
      if (events.some(({ operation }) => operation === 'reset')) {
        const message = `change ${position} is a migration, a restore or a keyring change, and the log does not record all of its effects`
        return undoImpossibleError(message, 'Undo the changes before and after it separately.')
      }
      const [decryptionError] = events.flatMap(
        (event) => this.#options.changeLog.findUndecryptable(event) ?? [],
      )
      if (decryptionError) return undoImpossibleError(decryptionError)
      const incompatible = events.find((event) => !this.#fitsTable(event))
      if (!incompatible) continue
      const message = `a migration has altered the table ${incompatible.entity} since change ${position}, so the entities in that change are no longer compatible`
      return undoImpossibleError(message, 'Run troop history to see the previous values.')
    }
    if (changes.some((change) => this.#isConfiguration(change))) return undefined
    const tables = joinWithAnd(tablesOf(changes.flatMap(({ events }) => events)))
    const hint = 'Undo covers the same entities as troop config export.'
    return undoImpossibleError(
      `${nameOfRange(range)} did not change the configuration of services and routes, only ${tables}`,
      hint,
    )
  }

  /**
   * Whether the event matches the table's current schema. A column that was added since is fine if it can
   * stay unset.
   */
  #fitsTable({ entity: name, schema, old, new: next }: LoggedChange): boolean {
    const entity = this.#entities.get(name)
    if (!entity) return true
    const { version = 1, fields } = tableOf(entity)
    const image = (old ?? next) as Row
    const fits = (column: string) => column in image || !entity.fields[column]?.required
    return schema === version && Object.keys(fields).every(fits)
  }

  #isConfiguration({ events }: ChangeWithEvents): boolean {
    return events.some(({ entity }) => this.#entities.has(entity))
  }

  /** Membership events and `check` events are automatic, so an undo does not warn about them. */
  #warnOfSkippedTables(events: readonly LoggedChange[]): ReportedError[] {
    const others = tablesOf(events).filter(
      (name) => !this.#entities.has(name) && name !== 'nodes' && name !== 'log',
    )
    if (others.length === 0) return []
    const message = `the entities in ${joinWithAnd(others)} are left unchanged because they are not part of the configuration of services and routes`
    return [errorOf({ code: 'undo-partial', message })]
  }

  /** Restoring a plugin that is not installed would make its requests fail with 503. */
  #findMissingPlugins({ changes }: Inverse): ReportedError[] {
    const variants = this.#options.model.entities.get('plugins')?.variants
    const isMissing = (row: Unchecked<PluginRow>) =>
      row.enabled !== false && variants?.shapeOf(row.name ?? null) instanceof Fault
    return changes
      .filter(({ kind, after }) => kind === 'plugins' && after && isMissing(after))
      .map(({ label }) =>
        undoImpossibleError(`${label} cannot be restored because this node does not have that plugin`),
      )
  }
}

function warnOfAppliedFile(changes: readonly ChangeWithEvents[]): ReportedError[] {
  const applied = changes.findLast(({ actor }) => actor === fileActor)
  if (!applied) return []
  const message = `change ${applied.position} came from a node's file, which is reapplied whenever it is saved or the node starts`
  return [errorOf({ code: 'undo-of-file', message, hint: 'Revert the change in that file as well.' })]
}

function groupByChoice(changes: readonly ChangeWithEvents[], { only }: UndoRange) {
  const chosen = only && new Set(only)
  return Object.groupBy(changes, ({ position }) => (!chosen || chosen.has(position) ? 'logged' : 'skipped'))
}

function tablesOf(events: readonly LoggedChange[]): string[] {
  return [...new Set(events.map(({ entity }) => entity))]
}

function changeLostError(position: Position): ReportedError {
  const message = `the log no longer contains the change that was numbered ${position}`
  return errorOf({ code: 'change-lost', message, hint: lossHint })
}

export function undoImpossibleError(message: string, hint: string | null = null): ReportedError {
  return errorOf({ code: 'undo-impossible', message, hint })
}
