// Decides whether a shadow run (a comparison of live requests with a planned change) passes. Each compared
// request that reaches a service now must be shown to reach one after the change, through security plugins
// ("guards") that are no weaker.
import type { Risk } from '../../admin/declarative/planning/shadow-plan.ts'
import type { ShippedPlugin } from '../../plugins/api/shipped.ts'
import {
  type ShadowFindings,
  type ShadowGroup,
  type ShadowOptions,
  type ShadowReport,
  stoppingKinds,
} from '../../reports/shadow-report.ts'

const reasons = {
  requests: {
    outcome: 'stopped',
    message: 'The change would reject, admit or reroute live requests.',
    hint: 'Fix the file. If the effect is intended, apply it without --shadow.',
  },
  'guard-changes': {
    outcome: 'stopped',
    message: 'Live requests cannot show who a changed security plugin would admit.',
    hint: 'Review that change, then add --allow-guard-changes.',
  },
  differences: {
    outcome: 'stopped',
    message: 'Requests or responses would differ.',
    hint: 'If these differences are intended, omit --strict.',
  },
  unjudged: {
    outcome: 'inconclusive',
    message: 'The run could not test a change that may reject requests.',
    hint: 'Test it on a separate route, then add --allow-unjudged.',
  },
  incomplete: {
    outcome: 'inconclusive',
    message: 'The run did not compare any requests, or did not finish.',
    hint: 'Run it again while the gateway is receiving traffic, or apply the change without --shadow.',
  },
} as const

export type Reason = keyof typeof reasons

export function outcomeOf(found: readonly (Reason | false)[]): Pick<ShadowReport, 'outcome' | 'reasons'> {
  const given = Object.entries(reasons).filter(([code]) => found.includes(code as Reason))
  return {
    outcome: given[0]?.[1].outcome ?? 'passed',
    reasons: given.map(([code, { message, hint }]) => ({ code, message, hint })),
  }
}

export function reasonsToStop(
  { kind, before, after, without }: ShadowGroup,
  choices: ShadowOptions,
): Reason[] {
  const losesService = before.status === null && after.status !== null
  if (losesService || stoppingKinds.some((one) => one === kind)) return ['requests']
  const found: Reason[] = []
  if (without.length > 0 && !choices.allow_guard_changes) found.push('guard-changes')
  if (choices.strict && kind !== 'rerouted' && kind !== 'unguarded') found.push('differences')
  return found
}

/**
 * Lists the changes that may reject requests, and that the run could not test.
 * @param rateAt  returns the requests per second that were subject to a limit, by the id of its row
 */
export function findUntestedChanges(
  risks: readonly Risk[],
  findings: ShadowFindings,
  plugins: readonly ShippedPlugin[],
  rateAt: (limitId: string) => number,
): string[] {
  const { unknown, unjudged = [] } = findings
  const pluginsNotRun = plugins.filter(({ name }) => unknown.includes(name))
  const hidesCallers = pluginsNotRun.some(({ authenticates }) => authenticates)
  const isUntested = (risk: Risk): boolean => {
    switch (risk.kind) {
      case 'guard':
        if (risk.isForCallers && hidesCallers) return true
        return unjudged.includes(risk.name) || !plugins.find(({ name }) => name === risk.name)?.foresees
      case 'limit':
        return rateAt(risk.id) > risk.perSecond
      case 'limit-of-callers':
        return hidesCallers
      case 'credential':
        return pluginsNotRun.some(({ gatewayEntities }) =>
          gatewayEntities?.some(({ name }) => name === risk.entity),
        )
      case 'untried':
        return true
    }
  }
  const found = risks.filter(isUntested)
  const others = unjudged.filter((name) => !found.some((risk) => risk.kind === 'guard' && risk.name === name))
  return [
    ...found.map(({ kind, label }) =>
      kind === 'limit'
        ? `${label}, which would reject a single caller at the rate observed during the run`
        : label,
    ),
    ...others.map((name) => `the answers of ${name}`),
  ]
}
