// The last changes on each node: a row for each node, a column for each change, the newest at the right.
import { useEffect, useState } from 'preact/hooks'
import type { Change, MemberDetails } from '../../../reports/cluster-activity.ts'
import { ArrivalCell, chooseLines, hasChange, lagOf } from '../parts/arrivals.tsx'
import { Shortened } from '../parts/shortened.tsx'
import { Section, Time } from '../parts/view-heading.tsx'
import { failedNodes, hostOf, laggingNodes } from '../state/cluster.ts'
import { currentLocation, href, hrefWith } from '../state/page-location.ts'
import { authorOf, summarizeBriefly } from '../words/change-summary.ts'
import { nodeName } from '../words/node-name.ts'
import { duration, formatInteger, formatTimeOrDay, percent } from '../words/numbers.ts'

interface TimelineProps {
  /** Newest first. */
  readonly changes: readonly Change[]
  readonly isKnown: boolean
}

export function Timeline({ changes, isKnown }: TimelineProps) {
  const columns = useColumnCount()
  const until = Number(currentLocation.value.query.until ?? Number.POSITIVE_INFINITY)
  const from = Math.max(
    0,
    changes.findIndex(({ position }) => position <= until),
  )
  const shown = changes.slice(from, from + columns).reverse()
  const { lines, rest } = chooseLines(shown.at(-1), [...failedNodes.value, ...laggingNodes.value])
  const earlier = changes[from + columns]
  const links = (
    <>
      {earlier && <a href={hrefWith({ until: earlier.position })}>Earlier</a>}
      {from > 0 && (
        <a href={hrefWith({ until: from > columns ? changes[from - columns]?.position : null })}>Later</a>
      )}
      <a href={href('/history')}>All changes</a>
    </>
  )
  return (
    <Section title="Nodes" note="time to apply each change, in ms" end={links}>
      <table
        class="lines nodes"
        style={{ '--most': scaleMaxMs(changes) }}
        aria-label="Time to apply each change on each node, in ms"
      >
        <thead>
          <tr>
            <th scope="col" class="c-node">
              <span class="hidden">Node</span>
            </th>
            {shown.map((change) => (
              <ChangeHead key={change.position} change={change} isNewest={change === changes[0]} />
            ))}
            {shown.length === 0 && (
              <th scope="col">{isKnown ? 'No changes yet' : 'The changes could not be loaded'}</th>
            )}
            {['changes behind', 'open requests', 'errors (5\u00a0min)'].map((title) => (
              <th key={title} scope="col" class="n wide c-n">
                {title.replace(' ', '\n')}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {lines.map((node) => (
            <NodeLine key={node.name} node={node} shown={shown} changes={changes} />
          ))}
        </tbody>
      </table>
      <p class="under">
        {rest}Each gap lasts from a write until the node applied it. A dot marks the node that received the
        write. A dashed line means that the node fetched the change at startup.
      </p>
    </Section>
  )
}

function useColumnCount(): number {
  const count = () => (innerWidth <= 900 ? 3 : innerWidth <= 1100 ? 5 : 7)
  const [columns, setColumns] = useState(count)
  useEffect(() => {
    const update = () => setColumns(count())
    addEventListener('resize', update)
    return () => removeEventListener('resize', update)
  }, [])
  return columns
}

/**
 * Returns the duration at the right edge of a column, chosen so that three in four arrival times fit on the
 * scale. It changes in fixed steps.
 */
function scaleMaxMs(changes: readonly Change[]): number {
  const times = changes.flatMap(({ nodes }) => Object.values(nodes)).sort((a, b) => a - b)
  const most = times[Math.floor(times.length * 0.75)] ?? 0
  return [10, 15, 25, 50, 100, 250].find((step) => step >= most) ?? 500
}

function ChangeHead({ change, isNewest }: { readonly change: Change; readonly isNewest: boolean }) {
  const { subject, detail } = summarizeBriefly(change)
  const author = isNewest && authorOf(change.event)
  return (
    <th scope="col" class={isNewest ? 'change now c-new' : 'change'}>
      <a href={href('/history', { change: change.position })} title={`${subject}: ${detail}`}>
        <b>
          <Shortened text={subject} kept={7} />
        </b>
        <span>{detail}</span>
        <span>
          <Time at={change.event.at} format={formatTimeOrDay} />
          {author && `, ${author}`}
        </span>
      </a>
    </th>
  )
}

interface NodeLineProps {
  readonly node: MemberDetails
  /** Oldest first. */
  readonly shown: readonly Change[]
  readonly changes: readonly Change[]
}

function NodeLine({ node, shown, changes }: NodeLineProps) {
  const { name, status, open_requests: open } = node
  const lag = lagOf(node, changes)
  const isFailed = status === 'failed'
  const drawn = isFailed
    ? shown.slice(0, shown.findLastIndex((change) => hasChange(node, change)) + 1)
    : shown
  const lacking = shown.length - drawn.length
  const errors = isFailed || node.requests === null ? undefined : percent(node.errors, node.requests)
  const number = (text = 'unknown') => <td class={/\d/.test(text) ? 'n wide' : 'n wide soft word'}>{text}</td>
  return (
    <tr>
      <th scope="row" class={isFailed ? 'fail' : laggingNodes.value.includes(node) ? 'warn' : undefined}>
        <b title={name}>
          <Shortened text={nodeName(name)} kept={6} />
        </b>
        <NodeFacts node={node} />
      </th>
      {drawn.map((change) => (
        <ArrivalCell
          key={change.position}
          node={node}
          change={change}
          changes={changes}
          isLarge={change === changes[0]}
          stops={isFailed && change === drawn.at(-1)}
        />
      ))}
      {lacking > 0 && (
        <td class="gone" colSpan={lacking}>
          <b>{lacking === 1 ? 'Missing' : `Missing these ${lacking} changes`}</b>
        </td>
      )}
      {shown.length === 0 && <td />}
      {lag ? (
        <td class={`n wide ${isFailed ? 'fail' : 'warn'}`}>
          <b>{formatInteger(lag)}</b>
        </td>
      ) : (
        number(lag?.toString())
      )}
      {number(open === null || isFailed ? undefined : formatInteger(open))}
      {number(errors)}
    </tr>
  )
}

function NodeFacts({ node }: { readonly node: MemberDetails }) {
  const { status, since, answers, zone, address, version, uptime_ms: uptime, open_requests: open } = node
  const failed = node.role === 'data_plane' ? '× link down since' : '× failed at'
  if (status !== 'alive')
    return (
      <small>
        {status === 'failed' ? failed : 'leaving since'} <Time at={since} />
        {zone && ` · ${zone}`}
      </small>
    )
  if (!answers) return <small>! not responding</small>
  const prefix = node.sponsor === undefined ? '' : 'sponsored '
  const role = node.role !== 'traditional' && node.role && `${prefix}${node.role.replace('_', ' ')}`
  const facts = [zone, role, hostOf(node), version, uptime && `up ${duration(Math.max(2000, uptime))}`]
  return (
    <>
      <small class="soft wide" title={[zone, role, address, version].filter((fact) => fact).join(' · ')}>
        {facts.filter((fact) => fact).join(' · ')}
      </small>
      <small class="soft phone">
        {role || `${open ?? 0} open`}
        <br />
        {node.requests ? `${percent(node.errors, node.requests)} errors` : 'no requests'}
      </small>
    </>
  )
}
