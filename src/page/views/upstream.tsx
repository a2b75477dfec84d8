// The targets of an upstream: which take requests, and why the others are out.
import type { Outage, TargetList, TargetState } from '../../base/cluster-activity.ts'
import type { Row } from '../../base/json.ts'
import { valueAt } from '../forms/schema.ts'
import { pathOf, services, upstreams } from '../kinds.ts'
import { Failure, Pending, Reading, Section, Time } from '../parts/reading.tsx'
import { type RowList, read } from '../state/admin-client.ts'
import { now } from '../state/clock.ts'
import { revision } from '../state/cluster.ts'
import { useLoad } from '../state/loading.ts'
import { href } from '../state/place.ts'
import { nodeName } from '../words/node-name.ts'
import { ago, capitalized, counted, listed, minuteOf, percent, whole } from '../words/numbers.ts'

const hourMs = 3_600_000

export function UpstreamView({ upstream: key }: { readonly upstream: string }) {
  const stored = useLoad(async () => {
    const row = await read<Row>(`/upstreams/${key}`)
    const found = await read<RowList>('/services', { search: String(row.name), size: 1000 })
    return { row, users: found.data.filter(({ host }) => host === row.name) }
  }, [revision.value])
  const upstream = stored.data?.row.id as string | undefined
  const { data: health, error } = useLoad(
    async () => (upstream ? read<TargetList>('/cluster/targets', { upstream }) : undefined),
    [upstream, revision.value],
    () => 1000,
  )
  if (!stored.data || !health) return <Pending error={stored.error ?? error} what="The upstream" />
  const { row, users } = stored.data
  const path = pathOf(upstreams, row)
  const targets = health.data.toSorted((one, other) =>
    labelOf(one).localeCompare(labelOf(other), 'en', { numeric: true }),
  )
  const serving = targets.filter(takesRequests).reduce((sum, { weight }) => sum + weight, 0)
  const add = (
    <a class="button" href={href(`${path}/targets/new`)}>
      Add a target
    </a>
  )
  return (
    <>
      <Health upstream={row} targets={targets} nodes={health.nodes} />
      <Failure error={stored.error ?? error} />
      <Section title="Targets, last hour" note="a line breaks while the target is out" end={add}>
        <table class="lines targets" hidden={targets.length === 0}>
          <thead>
            <tr>
              <th scope="col">
                <span class="hidden">Target</span>
              </th>
              <th scope="col">
                <span class="scale">
                  <span>{minuteOf(now.value - hourMs)}</span>
                  <span class="wide">{minuteOf(now.value - hourMs / 2)}</span>
                  <span>{minuteOf(now.value)}</span>
                </span>
              </th>
              {['weight', 'share', 'open\nrequests'].map((title, i) => (
                <th key={title} scope="col" class={i === 0 ? 'n c-n' : 'n c-n wide'}>
                  {title}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {targets.map((target) => (
              <TargetLine key={`${target.id} ${target.address}`} {...{ target, path, serving }} />
            ))}
          </tbody>
        </table>
      </Section>
      <Section title="How targets are checked" end={<a href={href(`${path}/edit`)}>Change the upstream</a>}>
        <Checks upstream={row} users={users} />
      </Section>
    </>
  )
}

function labelOf({ address, target }: TargetState): string {
  return address ?? target
}

function isOut({ unhealthy_on }: TargetState): boolean {
  return unhealthy_on.length > 0
}

function takesRequests(target: TargetState): boolean {
  return target.weight > 0 && target.address !== null && !isOut(target)
}

const failures: Readonly<Record<string, string>> = {
  tcp: 'its connections failed',
  timeout: 'it responded too late',
  http: 'it responded with errors',
}

function reasonOf({ address, outages }: TargetState): string {
  return address === null
    ? 'its name has no address'
    : (failures[outages.at(-1)?.failure ?? ''] ?? 'it was marked by hand')
}

interface HealthProps {
  readonly upstream: Row
  readonly targets: readonly TargetState[]
  readonly nodes: number
}

function Health({ upstream, targets, nodes }: HealthProps) {
  const name = String(upstream.name)
  if (targets.length === 0)
    return <Reading sentence={`${name} has no target`}>Requests for it get 503 until it has one.</Reading>
  const out = targets.filter(isOut)
  const taking = targets.filter(takesRequests).length
  const count = `${name}: ${taking} of ${counted(targets.length, 'target')} ${taking === 1 ? 'takes' : 'take'} requests`
  const [first] = out
  if (!first) {
    const isChecked = limitsOf(upstream, 'active').length + limitsOf(upstream, 'passive').length > 0
    return (
      <Reading title={name} sentence={count}>
        {isChecked
          ? 'No node finds a target unhealthy.'
          : 'No number of failures is set that takes a target out, so one that fails keeps getting requests.'}
      </Reading>
    )
  }
  const since = first.outages.at(-1)?.from
  const witnesses = first.unhealthy_on
  const successes = recoveryOf(upstream)
  const sentence = (
    <>
      {count}. <br />
      <span class="fail">
        {listed(out.map(labelOf), 2)} {out.length === 1 ? 'is' : 'are'} out.
      </span>
    </>
  )
  return (
    <Reading title={name} sentence={sentence}>
      {out.length > 1 ? `${labelOf(first)}: ${reasonOf(first)}` : capitalized(reasonOf(first))}
      {since && (
        <>
          {' '}
          at <Time at={since} />, <b>{ago(since)}</b>
        </>
      )}
      .{' '}
      {witnesses.length === nodes && nodes > 1
        ? `All ${nodes} nodes see`
        : `${listed(witnesses.map(nodeName))} ${witnesses.length === 1 ? 'sees' : 'see'}`}{' '}
      it.{' '}
      {first.address !== null &&
        (successes
          ? `After ${counted(successes, 'good check')} it is back by itself.`
          : 'No check brings it back.')}
    </Reading>
  )
}

function TargetLine({
  target,
  path,
  serving,
}: {
  readonly target: TargetState
  readonly path: string
  readonly serving: number
}) {
  const { id, weight, outages } = target
  const link = href(`${path}/targets/${id}`)
  const [, host, port] = /^(.*):(\d+)$/.exec(labelOf(target)) ?? []
  const since = outages.at(-1)?.from
  const origin = target.target === labelOf(target) ? '' : `, ${target.target.replace(/:\d+$/, '')}`
  const state = isOut(target)
    ? `, out${since ? ` since ${minuteOf(since)}` : ''}`
    : weight === 0
      ? ', drained'
      : ''
  return (
    <tr>
      <th scope="row" class={isOut(target) ? 'fail' : undefined}>
        <a data-row href={link} title={target.target}>
          <b>{host}</b>
        </a>
        <small class={isOut(target) ? undefined : 'soft'}>
          port {port}
          {state}
          {origin}
        </small>
      </th>
      <td>
        <Hour target={target} />
      </td>
      <td class="n">
        <a class="link" href={link} aria-label={`Change the weight of ${target.target}, now ${weight}`}>
          {weight}
        </a>
      </td>
      <td class={isOut(target) ? 'n wide fail' : 'n wide'}>
        {percent(takesRequests(target) ? weight : 0, serving || 1)}
      </td>
      <td class="n wide">{whole(target.open_requests)}</td>
    </tr>
  )
}

/** Positions are percent of the hour. */
function Hour({ target }: { readonly target: TargetState }) {
  const at = (time: number) => Math.min(100, Math.max(0, 100 - (100 * (now.value - time)) / hourMs))
  // Outages of seconds must stay visible.
  const end = ({ from, to }: Outage) => (to === null ? 100 : Math.max(at(to), at(from) + 0.4))
  const { outages, address } = target
  const starts = [Math.min(99.5, at(target.since)), ...outages.map(end)]
  const ends = [...outages.map(({ from }) => at(from)), address === null ? 0 : 100]
  const stop = address === null ? 0 : at(outages.at(-1)?.from ?? 0)
  const label = isOut(target)
    ? `out: ${reasonOf(target)}`
    : `out ${counted(outages.length, 'time')} in the last hour`
  return (
    <div class={target.weight === 0 ? 'hour drained' : 'hour'} role="img" aria-label={label}>
      {starts.map(
        (start, i) => start < (ends[i] ?? 0) && <i key={start} style={{ '--a': start, '--b': ends[i] }} />,
      )}
      {isOut(target) && (
        <>
          <i class="x" style={{ '--a': stop }}>
            ×
          </i>
          <span class={stop > 60 ? 'wide before' : 'wide'} style={{ '--a': stop }}>
            {reasonOf(target)}
          </span>
        </>
      )}
    </div>
  )
}

function settingOf(upstream: Row, path: string): number {
  return Number(valueAt(upstream, `healthchecks.${path}`))
}

/** Returns the failures that take a target out, in words. */
function limitsOf(upstream: Row, by: 'active' | 'passive'): string[] {
  if (by === 'active' && settingOf(upstream, 'active.healthy.interval') === 0) return []
  const nouns = { tcp_failures: 'failed connection', timeouts: 'timeout', http_failures: 'error' }
  return Object.entries(nouns).flatMap(([name, noun]) => {
    const limit = settingOf(upstream, `${by}.unhealthy.${name}`)
    return limit > 0 ? counted(limit, noun) : []
  })
}

/** Returns the good probes that bring a target back; 0 if none do. */
function recoveryOf(upstream: Row): number {
  return settingOf(upstream, 'active.unhealthy.interval') > 0
    ? settingOf(upstream, 'active.healthy.successes')
    : 0
}

function Checks({ upstream, users }: { readonly upstream: Row; readonly users: readonly Row[] }) {
  const interval = settingOf(upstream, 'active.healthy.interval')
  const { type, http_path } = valueAt(upstream, 'healthchecks.active') as Row
  const limits = (['active', 'passive'] as const).flatMap((by) => {
    const some = limitsOf(upstream, by)
    return some.length > 0
      ? `${by === 'active' ? 'checks' : 'requests'} with ${listed(some).replace(' and ', ' or ')}`
      : []
  })
  const successes = recoveryOf(upstream)
  const facts = {
    Request:
      interval > 0 ? `${type === 'tcp' ? 'A connection' : `GET ${http_path}`} every ${interval} s` : 'none',
    'Out after': limits.join('; ') || 'never',
    ...(limits.length > 0 && {
      'Back after': successes ? counted(successes, 'good check') : 'a verdict by hand',
    }),
    'Used by':
      users.length === 0 ? (
        <a href={href('/services/new', { host: String(upstream.name) })}>no service yet: add one</a>
      ) : (
        <a
          href={
            users[1]
              ? href('/services', { q: String(upstream.name) })
              : href(pathOf(services, users[0] as Row))
          }
        >
          {listed(users.map(services.nameOf))}
        </a>
      ),
  }
  return (
    <dl class="facts">
      {Object.entries(facts).map(([name, fact]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{fact}</dd>
        </div>
      ))}
    </dl>
  )
}
