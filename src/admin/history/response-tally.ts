// Adds up the responses of all nodes, from repeated readings of their counts.
import type { ResponseCounts, ResponseList, Responses } from '../../reports/cluster-activity.ts'
import { forEachVariant } from '../../reports/traffic-terms.ts'

export const noCounts: ResponseCounts = { requests: 0, errors: 0, client_errors: 0 }
const noResponses: Responses = { seconds: 0, all: noCounts, unrouted: 0, routes: {} }

/**
 * Counts the responses between the first reading of each node and its last. All readings must have the same
 * `since`.
 */
export class ResponseTally {
  readonly #readings = new Map<string, Responses>()
  readonly #counted = new Map<string, Responses>()

  add({ data }: Pick<ResponseList, 'data'>): void {
    for (const reading of data) {
      const last = this.#readings.get(reading.node)
      this.#readings.set(reading.node, reading)
      // A node that has restarted counts from zero again.
      if (!last || reading.seconds < last.seconds || reading.all.requests < last.all.requests) continue
      const growth = combine(reading, last, (now, then, isGauge) => (isGauge ? now : Math.max(0, now - then)))
      const counted = this.#counted.get(reading.node) ?? noResponses
      this.#counted.set(
        reading.node,
        combine(counted, growth, (sum, added, isGauge) => (isGauge ? added : sum + added)),
      )
    }
  }

  get responses(): Responses {
    return sumNodes([...this.#counted.values()])
  }
}

/**
 * Sums the counts of several nodes. Nodes count concurrently, so the duration is the maximum, not the sum.
 */
export function sumNodes(nodes: readonly Responses[]): Responses {
  const sum = nodes.reduce((sum, node) => combine(sum, node, plus), noResponses)
  return { ...sum, seconds: Math.max(0, ...nodes.map(({ seconds }) => seconds)) }
}

export function sumRoutes({ routes }: Pick<Responses, 'routes'>, ids: readonly string[]): ResponseCounts {
  return ids.reduce((sum, id) => addCounts(sum, routes[id] ?? noCounts), noCounts)
}

export function addCounts(one: ResponseCounts, other: ResponseCounts): ResponseCounts {
  return combineCounts(one, other, plus)
}

/** A gauge counts open requests, so only its latest value is used. */
const isGaugeByName = { slow: false, diverted: false, open: true, waiting: true, overdue: true }
const optionalNames = Object.keys(isGaugeByName) as (keyof typeof isGaugeByName)[]

type Operation = (one: number, other: number, isGauge?: boolean) => number

const plus: Operation = (one, other) => one + other

function combine(one: Responses, other: Responses, operation: Operation): Responses {
  return {
    seconds: operation(one.seconds, other.seconds),
    all: combineCounts(one.all, other.all, operation),
    unrouted: operation(one.unrouted, other.unrouted),
    routes: combineRoutes(one.routes, other.routes, operation),
    variants: forEachVariant((variant) =>
      combineRoutes(one.variants?.[variant] ?? {}, other.variants?.[variant] ?? {}, operation),
    ),
  }
}

function combineRoutes(
  one: Responses['routes'],
  other: Responses['routes'],
  operation: Operation,
): Responses['routes'] {
  const ids = Object.keys({ ...one, ...other })
  return Object.fromEntries(
    ids.map((id) => [id, combineCounts(one[id] ?? noCounts, other[id] ?? noCounts, operation)]),
  )
}

function combineCounts(one: ResponseCounts, other: ResponseCounts, operation: Operation): ResponseCounts {
  const optional = optionalNames.map((name) => [
    name,
    operation(one[name] ?? 0, other[name] ?? 0, isGaugeByName[name]),
  ])
  return {
    requests: operation(one.requests, other.requests),
    errors: operation(one.errors, other.errors),
    client_errors: operation(one.client_errors, other.client_errors),
    ...Object.fromEntries(optional.filter(([, count]) => count !== 0)),
  }
}
