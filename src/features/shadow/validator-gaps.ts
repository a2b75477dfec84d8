// Decides whether a run has seen enough requests and bodies to judge a new or changed validator.
import type { Risk, ShadowPlan } from '../../admin/declarative/planning/shadow-plan.ts'
import { type ShippedPlugin, traitsKey } from '../../plugins/api/shipped.ts'
import type { ShadowFindings, ValidatedRequests } from '../../reports/shadow-report.ts'

type GuardRisk = Risk & { readonly kind: 'guard' }

/** So many comparisons miss a rule that rejects a tenth of the requests in one of 200 runs. */
const comparedMin = 50

/** Returns the new and changed validators that can reject requests. */
export function changedValidators({ risks }: ShadowPlan, plugins: readonly ShippedPlugin[]): GuardRisk[] {
  const names = plugins.filter((plugin) => plugin[traitsKey]?.validatesRequests).map(({ name }) => name)
  return risks.filter((risk): risk is GuardRisk => risk.kind === 'guard' && names.includes(risk.name))
}

/** Returns entries for `ShadowReport.unjudged`. */
export function validatorGaps(validators: readonly GuardRisk[], findings: ShadowFindings): string[] {
  const { validated = [], unjudged = [], requests, represented, compared } = findings
  if (validators.length > 0 && represented < requests / 2)
    return validators.map(({ label }) => tooFew(label, compared, requests))
  const met = new Set([...validated.map(({ plugin }) => plugin), ...unjudged])
  return [
    ...validators.flatMap(({ name, label }) => (met.has(name) ? [] : `${label}, which no request reached`)),
    ...validated.filter(({ skipped, bodies }) => skipped > bodies / 2).map(mostlySkipped),
    ...[...Map.groupBy(validated, placeOf)].flatMap(([place, operations]) => {
      const [compared, requests] = [sumOf(operations, 'compared'), sumOf(operations, 'requests')]
      const isEnough = compared >= Math.min(comparedMin, (requests - sumOf(operations, 'skipped')) / 2)
      return isEnough ? [] : tooFew(place, compared, requests)
    }),
  ]
}

function sumOf(all: readonly ValidatedRequests[], name: 'compared' | 'requests' | 'skipped'): number {
  return all.reduce((sum, counts) => sum + counts[name], 0)
}

function mostlySkipped(counts: ValidatedRequests): string {
  const { operation, skipped, bodies } = counts
  const place = operation ? `${placeOf(counts)}: ${operation}` : placeOf(counts)
  return `${place}, where ${skipped} of ${bodies} bodies were too large or incomplete`
}

function tooFew(subject: string, compared: number, requests: number): string {
  return `${subject}, where only ${compared} of ${requests} requests were compared (try a longer run)`
}

function placeOf({ plugin, route }: ValidatedRequests): string {
  return route ? `${plugin} on route ${route}` : plugin
}
