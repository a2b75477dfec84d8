// The history view: lists the changes in the log, below the details of the selected change.
import { useEffect, useState } from 'preact/hooks'
import type { Change, ChangeList, ShownEvent } from '../../../reports/cluster-activity.ts'
import { automaticActors } from '../../../reports/users.ts'
import { valueAt } from '../forms/form-field.ts'
import { readFields } from '../forms/schema.ts'
import { kindOfTable, pathOf, plugins } from '../kinds.ts'
import {
  Arrivals,
  hasChange,
  isLate,
  isPropagating,
  slowestMs,
  untimedNodes,
  wasLoadedAtStartup,
} from '../parts/arrivals.tsx'
import { readChange } from '../parts/delivery.tsx'
import { DiffTable } from '../parts/diff.tsx'
import { ForWriters } from '../parts/for-writers.tsx'
import { Shortened } from '../parts/shortened.tsx'
import { TableHead } from '../parts/table-head.tsx'
import { Failure, Pending, Section, Time, ViewHeading } from '../parts/view-heading.tsx'
import { read } from '../state/admin-client.ts'
import { nodes, revision } from '../state/cluster.ts'
import { useFrozenWhileActive, useLoad } from '../state/loading.ts'
import { currentLocation, href, hrefWith } from '../state/page-location.ts'
import { authorOf, summarize, summarizeEvent } from '../words/change-summary.ts'
import { differencesOf, isSame, labelOf } from '../words/differences.ts'
import { parseFilter } from '../words/filter.ts'
import { nodeName } from '../words/node-name.ts'
import { ago, counted, duration, formatDay, formatInteger } from '../words/numbers.ts'
import { changedUser, userDifferences, usersTable } from '../words/user-change.ts'
import { ChangeCounts } from './change-counts.tsx'

const changesPerPage = 100
/** Rows of one transaction that are shown at once. */
const eventsPerPage = 8

export function HistoryView() {
  const { q = '', before, change: chosen } = currentLocation.value.query
  const key = `${before} ${q}`
  const list = useLoad(
    async () => ({ key, ...(await readChanges(q, before)) }),
    [key, revision.value],
    ({ data }) => (isPropagating(data[0]) ? 200 : undefined),
  )
  const { shown, events, release } = useFrozenWhileActive(list.data, list.data?.key)
  const listed =
    chosen === undefined ? shown?.data[0] : shown?.data.find(({ position }) => position === Number(chosen))
  const detail = useLoad(async () => {
    const change = listed ?? (chosen === undefined ? undefined : await readChange(Number(chosen)))
    return change ? { change, events: await readEvents(change, change.event.position) } : shown && null
  }, [chosen, listed?.position, shown === undefined])
  useEffect(() => scrollTo(0, 0), [chosen, before])
  if (!shown || detail.data === undefined)
    return <Pending error={list.error ?? detail.error} what="The history" />

  const change =
    detail.data && (listed?.position === detail.data.change.position ? listed : detail.data.change)
  const newChangeCount =
    list.data?.data.filter(({ position }) => position > (shown.data[0]?.position ?? 0)).length ?? 0
  const days = [...Map.groupBy(withoutRepeatedResets(shown.data), ({ event }) => formatDay(event.at))]
  return (
    <>
      {change && detail.data ? (
        <ChangeDetail
          key={change.position}
          change={change}
          changes={shown.data}
          events={detail.data.events}
        />
      ) : (
        <ViewHeading
          title="History"
          headline={chosen ? `Change ${chosen} is not in the change log` : `No changes match “${q}”`}
        >
          <code>log.keep_days</code> and <code>log.keep_events</code> control how long changes are kept.{' '}
          <a href={href('/history')}>View all changes</a>
        </ViewHeading>
      )}
      <Failure error={list.error ?? detail.error} />
      {days.map(([day, changes], i) => {
        const more = i === 0 && newChangeCount > 0 && (
          <button type="button" class="plain" onClick={release}>
            {counted(newChangeCount, 'new change')}
          </button>
        )
        return (
          <Section key={day} title={day} note={counted(changes.length, 'change')} end={more}>
            <table class="list fixed history">
              <TableHead heads={heads} />
              <tbody {...events}>
                {changes.map((one) => (
                  <HistoryRow
                    key={one.position}
                    change={one}
                    changes={shown.data}
                    isChosen={one.position === change?.position}
                  />
                ))}
              </tbody>
            </table>
          </Section>
        )
      })}
      <p class="acts">
        {before && (
          <a class="button" href={hrefWith({ before: null, change: null })}>
            Newest changes
          </a>
        )}
        {shown.before !== null && (
          <a class="button" href={hrefWith({ before: shown.before, change: null })}>
            Older changes
          </a>
        )}
      </p>
    </>
  )
}

/**
 * Each migration is an event, and a new gateway begins with a dozen of them. Only the newest reset of a
 * series is shown. A keyring activation is a reset too, but has a `new` row and is always shown.
 */
function withoutRepeatedResets(changes: readonly Change[]): readonly Change[] {
  const isReset = (change: Change | undefined) => change?.event.operation === 'reset' && !change.event.new
  return changes.filter((change, i) => !isReset(change) || !isReset(changes[i - 1]))
}

/**
 * Reads pages until one has a match, since each request searches only a part of the log. Sign-ins are hidden
 * unless there is a search term.
 */
async function readChanges(text: string, before: string | undefined): Promise<ChangeList> {
  const { words: search, named } = parseFilter(text, ['by'])
  const query = {
    search,
    actor: named.by?.[0],
    size: changesPerPage,
    hide_sign_ins: text.trim() === '' || undefined,
  }
  let page = await read<ChangeList>('/cluster/changes', { ...query, before })
  while (page.data.length === 0 && page.before !== null && (currentLocation.peek().query.q ?? '') === text)
    page = await read<ChangeList>('/cluster/changes', { ...query, before: page.before })
  return page
}

/** `defaults` has the labels of the fields that are not shown. */
type RowEvent = ShownEvent & { readonly defaults: readonly string[] }

async function readEvents({ first, position, event }: Change, from: number): Promise<readonly RowEvent[]> {
  const query = { since: from - 1, size: Math.min(eventsPerPage, position - from + 1) }
  const events =
    first === position
      ? [event]
      : (await read<{ data: readonly ShownEvent[] }>('/cluster/events', query)).data
  return Promise.all(events.map(async (one) => ({ ...one, defaults: await readDefaultLabels(one) })))
}

interface ChangeProps {
  readonly change: Change
  /** The listed changes. They give each node's median delay, by which an arrival is marked as late. */
  readonly changes: readonly Change[]
}

function ChangeDetail({ change, changes, events }: ChangeProps & { readonly events: readonly RowEvent[] }) {
  const { position, first, event, writer } = change
  const [from, setFrom] = useState<number>()
  const later = useLoad(async () => (from === undefined ? undefined : readEvents(change, from)), [from])
  const shown = later.data ?? events
  const [start = first, end = position] = [shown[0]?.position, shown.at(-1)?.position]
  const { sentence, noun } = summarize(change)
  const ms = slowestMs(change)
  const timed = untimedNodes(change).length > 0 ? `, ${Object.keys(change.nodes).length} of them` : ''
  const heading = (
    <>
      {sentence} <br />
      <span class="soft" aria-live="off">
        {ago(event.at)}
      </span>
    </>
  )
  return (
    <>
      <ViewHeading title="History" headline={heading} />
      <section class="two" aria-label={`Change ${position}`}>
        <div>
          <div class="head">
            <h2>Change {position}</h2>
            <span class="soft">
              {first === position ? noun : counted(position - first + 1, 'entity')}, <Time at={event.at} />
              {/^(user|oidc):/.test(event.actor ?? '') && `, by ${event.actor}`}
              {writer && `, via ${nodeName(writer)}`}
            </span>
            {events.some(isConfiguration) && (
              <ForWriters>
                <span class="end">
                  <a class="button" href={href('/undo', { change: position })}>
                    Undo this change
                  </a>
                </span>
              </ForWriters>
            )}
          </div>
          {events[0]?.message && <p>“{events[0].message}”</p>}
          {position - first >= eventsPerPage && <ChangeCounts change={change} />}
          {shown.map((one) => (
            <RowChange key={one.position} event={one} hasHeading={first < position} />
          ))}
          <Failure error={later.error} />
          {(start > first || end < position) && (
            <p class="acts">
              <button
                type="button"
                disabled={start <= first}
                onClick={() => setFrom(Math.max(first, start - eventsPerPage))}
              >
                Previous entities
              </button>
              <button type="button" disabled={end >= position} onClick={() => setFrom(end + 1)}>
                Next entities
              </button>
              <span class="soft">
                {formatInteger(start - first + 1)} to {formatInteger(end - first + 1)} of{' '}
                {formatInteger(position - first + 1)}
              </span>
            </p>
          )}
        </div>
        <div>
          <div class="head">
            <h2>
              Applied on {appliedNodeCounts(change)} nodes{ms !== undefined && `${timed} in ${duration(ms)}`}
            </h2>
          </div>
          <Arrivals change={change} changes={changes} />
        </div>
      </section>
    </>
  )
}

/**
 * True if the event can be undone. That excludes nodes, migrations, users, the entities of Kong 0.8, and the
 * sessions and tokens that plugins issue.
 */
function isConfiguration({ entity, actor }: ShownEvent): boolean {
  if (kindOfTable(entity)) return true
  return entity.startsWith('gateway_') && entity !== usersTable && !automaticActors.includes(actor ?? '')
}

function RowChange({ event, hasHeading }: { readonly event: RowEvent; readonly hasHeading: boolean }) {
  const { subject, noun, detail } = summarizeEvent(event)
  const kind = kindOfTable(event.entity)
  const link = kind && event.new && href(pathOf(kind, event.new))
  const isUpdate = event.operation === 'update'
  const isOfUser = event.entity === usersTable
  const differences = (
    isOfUser ? userDifferences(event) : differencesOf(event.old, event.new, event.changed)
  ).filter(({ label }) => !event.defaults.includes(label))
  const fields = (
    <>
      {isOfUser && !changedUser(event) ? (
        <p class="soft">Only a super-admin can see which user this is.</p>
      ) : (
        <DiffTable differences={differences} />
      )}
      {link && (
        <p class="acts">
          <a class="button" href={link}>
            Open the {noun}
          </a>
        </p>
      )}
    </>
  )
  if (!hasHeading) return fields
  // A created or deleted row has all its fields, which would push the other rows out of sight.
  return (
    <details class="changed" open={isUpdate}>
      <summary>
        <b>{subject}</b>{' '}
        <span class="soft">
          {noun}, {isUpdate ? 'changed' : detail}
        </span>
      </summary>
      {fields}
    </details>
  )
}

/**
 * Returns the labels of the fields in which a new row has its default. These fields are hidden, so that the
 * author's own values stand out.
 */
async function readDefaultLabels({ entity, old, new: row }: ShownEvent): Promise<readonly string[]> {
  const kind = kindOfTable(entity)
  if (old || !row || !kind) return []
  const fields = await readFields(kind, kind === plugins ? String(row.name) : undefined)
  return fields
    .filter((field) => field.default !== undefined && isSame(valueAt(row, field.path), field.default))
    .map(({ path }) => labelOf(path))
}

function appliedNodeCounts(change: Change): string {
  return `${nodes.value.filter((node) => hasChange(node, change)).length} of ${nodes.value.length}`
}

const heads = {
  Time: 'c-time',
  Name: '',
  Type: 'wide c-short',
  Change: '',
  Author: 'wide c-short',
  Nodes: 'n wide c-time',
  'Slowest node': 'n wide c-short',
}

function HistoryRow({ change, changes, isChosen }: ChangeProps & { readonly isChosen: boolean }) {
  const { subject, noun, detail } = summarize(change)
  const ms = untimedNodes(change).length > 0 ? undefined : slowestMs(change)
  const isMissingOnNode = nodes.value.some((node) => node.status === 'failed' && !hasChange(node, change))
  const wasLoadedOnStartup = untimedNodes(change).some((node) => wasLoadedAtStartup(node, change))
  const wasLate =
    ms !== undefined && Object.entries(change.nodes).some(([node, ms]) => isLate(node, ms, changes))
  return (
    <tr aria-current={isChosen ? 'true' : undefined}>
      <td class={isChosen ? undefined : 'soft'}>
        <Time at={change.event.at} />
      </td>
      <th scope="row">
        <a data-row href={hrefWith({ change: change.position })} aria-label={subject}>
          <Shortened text={subject} kept={10} />
        </a>
      </th>
      <td class="soft wide">{noun}</td>
      <td>
        {detail}
        {change.event.message && <q>{change.event.message}</q>}
      </td>
      <td class="wide">{authorOf(change.event) ?? <span class="soft">none</span>}</td>
      <td class={isMissingOnNode ? 'n wide fail' : 'n wide'}>
        {isMissingOnNode && '× '}
        {appliedNodeCounts(change)}
      </td>
      <td class={`n wide ${ms === undefined ? 'soft' : wasLate ? 'warn' : ''}`}>
        {wasLate && '! '}
        {ms === undefined ? (wasLoadedOnStartup ? 'at startup' : 'unknown') : duration(ms)}
      </td>
    </tr>
  )
}
