// How the targets of an upstream are checked.

import type { Row } from '../../../base/json.ts'
import { valueAt } from '../forms/form-field.ts'
import { pathOf, services, upstreams } from '../kinds.ts'
import { href } from '../state/page-location.ts'
import { canWrite } from '../state/rights.ts'
import { counted, listed } from '../words/numbers.ts'

/** These probes only open a connection, so they fit a service without a health endpoint. */
const defaultChecks = {
  type: 'tcp',
  'healthy.interval': 5,
  'unhealthy.interval': 5,
  'healthy.successes': 2,
  'unhealthy.tcp_failures': 2,
  'unhealthy.timeouts': 2,
}

/** Returns the link to the form of the upstream, filled in with health checks. */
export function checksLinkOf(upstream: Row): string {
  const fields = Object.entries(defaultChecks).map(([name, value]) => [`healthchecks.active.${name}`, value])
  return href(`${pathOf(upstreams, upstream)}/edit`, Object.fromEntries(fields))
}

export function isChecked(upstream: Row): boolean {
  return (
    unhealthyThresholdsOf(upstream, 'active').length + unhealthyThresholdsOf(upstream, 'passive').length > 0
  )
}

function settingOf(upstream: Row, path: string): number {
  return Number(valueAt(upstream, `healthchecks.${path}`))
}

/** Describes the failure counts that mark a target as unhealthy, e.g. `2 timeouts`. */
function unhealthyThresholdsOf(upstream: Row, by: 'active' | 'passive'): string[] {
  if (by === 'active' && settingOf(upstream, 'active.healthy.interval') === 0) return []
  const nouns = { tcp_failures: 'failed connection', timeouts: 'timeout', http_failures: 'error' }
  return Object.entries(nouns).flatMap(([name, noun]) => {
    const limit = settingOf(upstream, `${by}.unhealthy.${name}`)
    return limit > 0 ? counted(limit, noun) : []
  })
}

/** Returns the number of successful probes that make a target healthy again, or 0 if probes never do. */
export function healthyThresholdOf(upstream: Row): number {
  return settingOf(upstream, 'active.unhealthy.interval') > 0
    ? settingOf(upstream, 'active.healthy.successes')
    : 0
}

export function Checks({ upstream, users }: { readonly upstream: Row; readonly users: readonly Row[] }) {
  const interval = settingOf(upstream, 'active.healthy.interval')
  const period = interval === 1 ? 'second' : `${interval} seconds`
  const { type, http_path } = valueAt(upstream, 'healthchecks.active') as Row
  const limits = (['active', 'passive'] as const).flatMap((by) => {
    const thresholds = unhealthyThresholdsOf(upstream, by)
    return thresholds.length > 0
      ? `${by === 'active' ? 'checks' : 'requests'} with ${listed(thresholds).replace(' and ', ' or ')}`
      : []
  })
  const successes = healthyThresholdOf(upstream)
  const trial = unhealthyThresholdsOf(upstream, 'passive').length > 0 ? 'a successful trial request, or ' : ''
  const facts = {
    Request:
      interval > 0 ? `${type === 'tcp' ? 'A connection' : `GET ${http_path}`} every ${period}` : 'none',
    'Unhealthy after': limits.join('; ') || 'never',
    ...(limits.length > 0 && {
      'Healthy after': successes
        ? counted(successes, 'successful check')
        : `${trial}being marked healthy manually`,
    }),
    'Used by':
      users.length === 0 ? (
        <ServiceLink upstream={upstream} />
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

function ServiceLink({ upstream }: { readonly upstream: Row }) {
  if (!canWrite.value) return <>no services yet</>
  return <a href={href('/services/new', { host: String(upstream.name) })}>no services yet (add one)</a>
}
