// Decides whether a shadow run has seen enough requests and bodies to evaluate a new or changed validator
// plugin.
import type { Risk, ShadowPlan } from '../../admin/declarative/planning/shadow-plan.ts'
import { type ShippedPlugin, traitsKey } from '../../plugins/api/shipped.ts'
import type { ShadowFindings, ValidatedRequests } from '../../reports/shadow-report.ts'

type GuardRisk = Risk & { readonly kind: 'guard' }

/**
 * With this many comparisons, a rule that rejects a tenth of the requests is missed in one of 200 runs. Each
 * route needs its share of them, since decK creates a route for each operation.
 */
const comparedMin = 50

/**
 * Every skipped body may be invalid, so a larger share could hide rules that reject a tenth of the requests.
 */
const skippedShareMax = 0.05

/** Returns the new and changed validators that can reject requests. */
export function changedValidators({ risks }: ShadowPlan, plugins: readonly ShippedPlugin[]): GuardRisk[] {
  const names = plugins.filter((plugin) => plugin[traitsKey]?.validatesRequests).map(({ name }) => name)
  return risks.filter((risk): risk is GuardRisk => risk.kind === 'guard' && names.includes(risk.name))
}

/** Returns entries for `ShadowReport.unjudged`. */
export function validatorGaps(validators: readonly GuardRisk[], findings: ShadowFindings): string[] {
  const { validated = [], unjudged = [], requests, represented, compared } = findings
  const reached = new Set(validated.map(({ plugin }) => plugin))
  // A change of routes can bring requests to a validator that is unchanged.
  const subjects = validators.length > 0 ? validators.map(({ label }) => label) : [...reached]
  if (represented < requests / 2) return subjects.map((subject) => tooFew(subject, compared, requests))
  const exercised = reached.union(new Set(unjudged))
  const neededPerRequest = comparedMin / Math.max(1, sumOf(validated, 'requests'))
  return [
    ...validators.flatMap(({ name, label }) =>
      exercised.has(name) ? [] : `${label}, which no request reached`,
    ),
    ...validated.filter(({ skipped, bodies }) => skipped > bodies * skippedShareMax).map(describeSkipped),
    ...[...Map.groupBy(validated, locationOf)].flatMap(([location, operations]) => {
      const [compared, requests] = [sumOf(operations, 'compared'), sumOf(operations, 'requests')]
      const needed = Math.min(requests * neededPerRequest, (requests - sumOf(operations, 'skipped')) / 2)
      return compared >= Math.round(needed) ? [] : tooFew(location, compared, requests)
    }),
  ]
}

function sumOf(all: readonly ValidatedRequests[], name: 'compared' | 'requests' | 'skipped'): number {
  return all.reduce((sum, counts) => sum + counts[name], 0)
}

function describeSkipped(counts: ValidatedRequests): string {
  const { operation, skipped, bodies } = counts
  const location = operation ? `${locationOf(counts)}: ${operation}` : locationOf(counts)
  return `${location}, where ${skipped} of ${bodies} bodies were too large or incomplete`
}

function tooFew(subject: string, compared: number, requests: number): string {
  return `${subject}, where only ${compared} of ${requests} requests were compared (try a longer run)`
}

function locationOf({ plugin, route }: ValidatedRequests): string {
  return route ? `${plugin} on route ${route}` : plugin
}
