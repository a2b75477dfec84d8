// Shows the outcome of a write: which nodes have applied it, according to the response headers, and how long
// that took.
import type { ComponentChildren } from 'preact'
import type { Change, ChangeList } from '../../../reports/cluster-activity.ts'
import { read } from '../state/admin-client.ts'
import { reloadViews } from '../state/cluster.ts'
import { href } from '../state/page-location.ts'
import { nodeName } from '../words/node-name.ts'
import { counted, duration, listed } from '../words/numbers.ts'
import { parseWarnings } from '../words/warnings.ts'
import { Arrivals, slowestMs } from './arrivals.tsx'
import { ViewHeading } from './view-heading.tsx'

export interface Delivery {
  readonly position: number
  readonly applied: number
  readonly of: number
  readonly lagging: readonly string[]
  readonly warnings: readonly string[]
  /** Undefined if it could not be read. */
  readonly change: Change | undefined
}

/** Never rejects: the write is saved. */
export async function deliveryOf(headers: Headers): Promise<Delivery> {
  const position = Number(headers.get('X-Troop-Position'))
  const [applied = 0, of = 0] = headers.get('X-Troop-Applied')?.split('/').map(Number) ?? []
  const lagging = headers.get('X-Troop-Lagging')?.split(', ') ?? []
  const change = await readChange(position).catch(() => undefined)
  reloadViews()
  return { position, applied, of, lagging, warnings: parseWarnings(headers), change }
}

/** Returns the transaction that contains `position`; undefined if the log does not have it. */
export async function readChange(position: number): Promise<Change | undefined> {
  const [change] = (await read<ChangeList>('/cluster/changes', { before: position + 1, size: 1 })).data
  return change && change.position >= position ? change : undefined
}

/** @param children  the start of the confirmation message, such as "orders was saved" */
export function Delivered({
  delivery,
  children,
}: {
  readonly delivery: Delivery
  readonly children: ComponentChildren
}) {
  const { position, applied, of, lagging, warnings, change } = delivery
  const ms = change && slowestMs(change)
  const appliedSummary = `Applied on ${applied} of ${counted(of, 'node')}${ms === undefined ? '' : ` in ${duration(ms)}`}`
  // The header lacks some names if very many nodes lag.
  const names = listed(lagging.map(nodeName), 3, of - applied)
  const isOne = lagging.length === 1
  const laggingSummary = (
    <>
      {appliedSummary}. <br />
      <span class="fail">
        {names} {isOne ? 'is' : 'are'} missing this change.
      </span>
    </>
  )
  return (
    <>
      <ViewHeading headline={lagging.length > 0 ? laggingSummary : appliedSummary}>
        {children} as <a href={href('/history', { change: position })}>change {position}</a>.{' '}
        {lagging.length > 0 && `${names} will catch up as soon as ${isOne ? 'it responds' : 'they respond'}.`}
        {applied === of && warnings.length === 0 && 'It applies to every request from now on.'}
      </ViewHeading>
      {warnings.length > 0 && (
        <div class="notice" role="alert">
          <h2 class="warn">! Saved with {counted(warnings.length, 'warning')}</h2>
          {warnings.map((warning) => (
            <p key={warning}>{warning}</p>
          ))}
        </div>
      )}
      {change && (
        <section aria-label="Time to apply on each node">
          <Arrivals change={change} isLarge />
        </section>
      )}
    </>
  )
}
