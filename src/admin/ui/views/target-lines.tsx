// A table with a health timeline and traffic figures for each target of an upstream.

import type { Outage, TargetState } from '../../../reports/cluster-activity.ts'
import { now } from '../state/clock.ts'
import { href } from '../state/page-location.ts'
import { canWrite } from '../state/rights.ts'
import { counted, duration, formatAmount, formatInteger, formatTime, percent } from '../words/numbers.ts'
import { isFailing, isUnhealthy, labelOf, reasonOf, takesRequests } from '../words/target-state.ts'

const minuteMs = 60_000
const hourMs = 3_600_000

const heads = {
  weight: 'n c-n',
  share: 'n c-n wide',
  'open\nrequests': 'n c-n wide old',
  'requests\nper sec.': 'n c-n wide',
  median: 'n c-n wide',
  'errors\n(5 min)': 'n c-n wide',
}

interface TargetLinesProps {
  readonly targets: readonly TargetState[]
  /** The path of their upstream. */
  readonly path: string
  readonly prefersZone: boolean
}

export function TargetLines({ targets, path, prefersZone }: TargetLinesProps) {
  // The time axis starts at the oldest data.
  const watchedMs = now.value - Math.min(...targets.map(({ since }) => since || now.value))
  const spanMs = Math.min(hourMs, Math.max(minuteMs, watchedMs))
  const hosts = new Set(targets.map((target) => labelOf(target).replace(/:\d+$/, '')))
  const common = {
    path,
    spanMs,
    shareOf: sharesOf(targets, prefersZone),
    hostsRepeat: hosts.size < targets.length,
  }
  return (
    <table class="lines targets" hidden={targets.length === 0}>
      <thead>
        <tr>
          <th scope="col">
            <span class="hidden">Target</span>
          </th>
          <th scope="col">
            <span class="scale">
              <span>{formatTime(now.value - spanMs)}</span>
              <span class="wide">{spanMs > 2 * minuteMs && formatTime(now.value - spanMs / 2)}</span>
              <span>{formatTime(now.value)}</span>
            </span>
          </th>
          {Object.entries(heads).map(([title, classes]) => (
            <th key={title} scope="col" class={classes}>
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {targets.map((target) => (
          <TargetLine key={`${target.id} ${target.address}`} target={target} {...common} />
        ))}
      </tbody>
    </table>
  )
}

/** With zones, a share depends on the nodes that clients reach, so requests count instead of weights. */
function sharesOf(targets: readonly TargetState[], prefersZone: boolean): (target: TargetState) => string {
  const partOf = (target: TargetState) => {
    if (!takesRequests(target)) return 0
    return prefersZone ? target.recent.requests : target.weight
  }
  const total = targets.reduce((sum, target) => sum + partOf(target), 0)
  return (target) => (prefersZone && total === 0 ? 'none' : percent(partOf(target), total || 1))
}

interface LineProps {
  readonly target: TargetState
  /** The time that the axis covers, up to now. */
  readonly spanMs: number
}

interface TargetLineProps extends LineProps {
  readonly path: string
  readonly shareOf: (target: TargetState) => string
  readonly hostsRepeat: boolean
}

function TargetLine({ target, path, spanMs, shareOf, hostsRepeat }: TargetLineProps) {
  const { id, weight, recent } = target
  const link = href(`${path}/targets/${id}`)
  const [label, host, port] = /^(.*):(\d+)$/.exec(labelOf(target)) ?? []
  const hasProblem = isUnhealthy(target) || isFailing(target)
  const origin = target.target !== label && target.target.replace(/:\d+$/, '')
  const facts = [
    !hostsRepeat && `port ${port}`,
    target.zone && `zone ${target.zone}`,
    target.standby && 'standby',
    stateOf(target),
    origin,
  ]
  const errors = percent(recent.errors, recent.requests)
  // The time to a refused connection is not a meaningful latency for the service.
  const median =
    recent.p50_ms === null || recent.errors === recent.requests ? 'none' : duration(recent.p50_ms)
  const figure = (text: string, tone = '') => (
    <td class={`n wide ${text === 'none' ? 'soft' : tone}`}>{text}</td>
  )
  return (
    <tr>
      <th scope="row" class={hasProblem ? 'fail' : undefined}>
        <a data-row href={link} title={target.target}>
          <b>{hostsRepeat ? label : host}</b>
        </a>
        <small class={hasProblem ? undefined : 'soft'}>{facts.filter((fact) => fact).join(', ')}</small>
        <small class={hasProblem ? 'phone' : 'phone soft'}>
          {recent.requests > 0 && `${formatAmount(recent.requests_per_s)} req/s, ${errors} errors`}
        </small>
      </th>
      <td>
        <Line target={target} spanMs={spanMs} />
      </td>
      <td class="n">
        <a
          class="link"
          href={link}
          aria-label={`${canWrite.value ? 'Change' : 'View'} the weight of ${target.target}, currently ${weight}`}
        >
          {weight}
        </a>
      </td>
      {figure(shareOf(target), isUnhealthy(target) ? 'fail' : '')}
      {figure(formatInteger(target.open_requests), 'old')}
      {figure(recent.requests > 0 ? formatAmount(recent.requests_per_s) : 'none')}
      {figure(median)}
      {figure(errors, isFailing(target) ? 'fail' : '')}
    </tr>
  )
}

function stateOf(target: TargetState): string {
  const since = target.outages.at(-1)?.from
  if (isUnhealthy(target)) return since ? `unhealthy since ${formatTime(since)}` : 'unhealthy'
  if (isFailing(target)) return '× failing'
  return target.weight === 0 ? 'drained' : ''
}

/** Draws a target's health over time. Positions are percentages of the time axis. */
function Line({ target, spanMs }: LineProps) {
  const at = (time: number) => Math.min(100, Math.max(0, 100 - (100 * (now.value - time)) / spanMs))
  // Outages of seconds must stay visible.
  const end = ({ from, to }: Outage) => (to === null ? 100 : Math.max(at(to), at(from) + 0.4))
  const { outages, address } = target
  const starts = [Math.min(99.5, at(target.since)), ...outages.map(end)]
  const ends = [...outages.map(({ from }) => at(from)), address === null ? 0 : 100]
  const outAt = address === null ? 0 : at(outages.at(-1)?.from ?? 0)
  const stop = isUnhealthy(target) ? outAt : 100
  const state = isUnhealthy(target) ? 'unhealthy' : isFailing(target) ? 'failing' : undefined
  const label = state
    ? `${state}: ${reasonOf(target)}`
    : `unhealthy ${counted(outages.length, 'time')} in the last hour`
  return (
    <div class={`hour ${target.weight === 0 ? 'drained' : (state ?? '')}`} role="img" aria-label={label}>
      {starts.map(
        (start, i) => start < (ends[i] ?? 0) && <i key={start} style={{ '--a': start, '--b': ends[i] }} />,
      )}
      {state === 'unhealthy' && (
        <i class="x" style={{ '--a': stop }}>
          ×
        </i>
      )}
      {state && (
        <span class={stop > 50 ? 'wide before' : 'wide'} style={{ '--a': stop }}>
          {reasonOf(target)}
        </span>
      )}
    </div>
  )
}
