// Checks the metrics that a custom plugin declares: a single wrong name makes Prometheus reject a whole
// scrape.
import { isObject } from '../../base/json.ts'
import { declaredMetrics } from './declared-parts.ts'
import type { Plugin } from './plugin.ts'

const namePattern = /^[a-zA-Z]\w*$/

/** Troop can add metrics with these prefixes in any version. */
const reservedPattern = /^(troop|kong)_/

/**
 * Returns the first error in the member `metrics` of a plugin.
 * @param others  the plugins that are loaded already
 */
export function validateMetrics(metrics: readonly unknown[], others: readonly Plugin[]): string | undefined {
  const taken = others.flatMap(declaredMetrics).map(({ name }) => name)
  for (const metric of metrics) {
    if (!isObject(metric) || !isName(metric.name))
      return 'each metric requires a name made of letters, digits and _'
    const error = taken.includes(metric.name) ? 'already exists' : validateMetric(metric.name, metric)
    if (error) return `the metric ${metric.name} ${error}`
    taken.push(metric.name)
  }
  return undefined
}

function validateMetric(name: string, { help, labels, bounds }: Record<string, unknown>): string | undefined {
  if (reservedPattern.test(name))
    return "must not start with troop_ or kong_, which are reserved for Troop's own metrics"
  if (typeof help !== 'string') return 'requires help text'
  if (!Array.isArray(labels) || !labels.every(isName) || labels.includes('le'))
    return 'requires a list of labels, each made of letters, digits and _, and none named le'
  return bounds === undefined || isAscending(bounds) ? undefined : 'requires ascending numbers as its bounds'
}

function isName(name: unknown): name is string {
  return typeof name === 'string' && namePattern.test(name)
}

function isAscending(bounds: unknown): boolean {
  if (!Array.isArray(bounds)) return false
  return bounds.every((bound, i) => Number.isFinite(bound) && (i === 0 || bound > bounds[i - 1]))
}
