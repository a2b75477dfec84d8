// Finds a plan's changes to the targets and health checks of upstreams, for a shadow run (a test of the plan
// against live requests).
import { isDeepStrictEqual } from 'node:util'
import { memberAt, type Row } from '../../../base/json.ts'
import type { PlannedUpstream } from '../../../reports/shadow-report.ts'
import type { StoredRows } from './matching.ts'
import type { Change, Plan } from './plan.ts'

/** Returns each upstream whose targets change, by its name. A removed upstream has no targets. */
export function plannedUpstreams(plan: Plan, stored: StoredRows): Map<string, PlannedUpstream> {
  const currentPools = poolsOf((kind) => stored.get(kind) ?? [])
  const plannedPools = poolsOf((kind) => plan.rowsOf(kind).map(({ row }) => row))
  const planned = new Map<string, PlannedUpstream>()
  for (const name of new Set([...currentPools.keys(), ...plannedPools.keys()])) {
    const [before, after] = [currentPools.get(name), plannedPools.get(name)]
    if (isDeepStrictEqual(before?.targets, after?.targets) && before?.hostHeader === after?.hostHeader)
      continue
    const targets = [...(after?.targets ?? [])].map(([target, settings]) => ({
      target,
      ...settings,
      isNew: !before?.targets.has(target),
    }))
    planned.set(name, { threshold: after?.threshold ?? 0, targets })
  }
  return planned
}

function poolsOf(rowsOf: (kind: string) => readonly Row[]) {
  const weighted = rowsOf('targets').filter(({ weight }) => weight !== 0)
  const byUpstream = Map.groupBy(weighted, ({ upstream }) => upstream)
  const targetSettingsOf = ({ weight, failover }: Row) => ({
    weight: Number(weight ?? 100),
    isStandby: failover === true,
  })
  return new Map(
    rowsOf('upstreams').map((row) => {
      const targets = new Map(
        byUpstream.get(row.id)?.map((one) => [String(one.target), targetSettingsOf(one)]),
      )
      const threshold = Number(setting(row, 'threshold'))
      return [String(row.name), { hostHeader: row.host_header ?? null, threshold, targets }]
    }),
  )
}

/**
 * True if the new health checks can take working targets out of service. A shadow run cannot test them, since
 * it sends no probes.
 */
export function risksTargets({ kind, before = {}, after }: Change): boolean {
  if (kind !== 'upstreams' || !after) return false
  const probeOf = (row: Row) =>
    setting(row, 'active.healthy.interval') && probeSettings.map((name) => setting(row, `active.${name}`))
  if (Number(setting(after, 'threshold')) > Number(setting(before, 'threshold'))) return true
  return Boolean(probeOf(after)) && !isDeepStrictEqual(probeOf(before), probeOf(after))
}

function setting(upstream: Row, path: string) {
  return memberAt(upstream, ['healthchecks', ...path.split('.')]) ?? 0
}

/** These settings decide whether a probe fails. */
const probeSettings = [
  'type',
  'http_path',
  'headers',
  'timeout',
  'https_sni',
  'https_verify_certificate',
  'unhealthy.http_statuses',
]
