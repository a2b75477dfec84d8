// Decides whether a soak test has passed: the cluster's resource use must have stayed stable.
import { markdownTable } from '../../support/measure.ts'
import type { Tally } from './tally.ts'
import { hasGrown, trendOf } from './trend.ts'
import type { Usage } from './usage.ts'

export interface Reading {
  readonly atMs: number
  /** One for each node that is never restarted. */
  readonly usages: readonly Usage[]
  /** Rows of the change log. */
  readonly events: number
  /** Writes since the start. */
  readonly writes: number
}

/** The use of the memory budget after an idle time, for each node that is never restarted. */
export interface RestReading {
  readonly atMs: number
  readonly budgetsMb: readonly number[]
}

/**
 * A measure is flat if it rises by no more than a share and some noise. There is a share for each node: the
 * second one varies more, since its two workers get changing parts of the connections.
 */
export const measures = [
  { key: 'residentMb', name: 'resident MB', shares: [0.03, 0.15], noise: 5 },
  { key: 'heapMb', name: 'heaps, MB', shares: [0.2, 0.25], noise: 8 },
  { key: 'handles', name: 'open files', shares: [0, 0.1], noise: 10 },
  { key: 'sockets', name: 'sockets', shares: [0, 0.1], noise: 10 },
  { key: 'threads', name: 'threads', shares: [0, 0], noise: 2 },
] as const

const restMeasure = { ...measures[0], name: 'MB at rest' }

/** The minimum value of `log.keep_events`, so that the change log is pruned within minutes. */
export const eventsKept = 1000
/** Nodes prune once a minute, so the log may also hold the events of this time. */
const unprunedMs = 90_000
/** The deletion of a consumer also deletes its credential. */
const eventsPerWriteMax = 2

/** Fewer readings show no trend, and no share of failures. */
const readingsMin = 12
/** With more timeouts than this share of the readings, a run proves too little. */
const lateShareMax = 0.05
const examplesMax = 5

/** @param ending  why the run has ended early, if it has */
export function verdictOf(
  tally: Tally,
  readings: readonly Reading[],
  ending?: string,
  atRest: readonly RestReading[] = [],
) {
  const isBrief = readings.length < readingsMin
  const trends = trendsOf(readings, atRest)
  const breaches = [
    ...(ending === undefined ? [] : [ending]),
    ...(tally.wrong.length > 0 ? ['responses were wrong'] : []),
    ...(isBrief ? [] : [...reasonsInconclusive(tally, readings), ...trends.grown]),
    ...(isLogPruned(readings) ? [] : ['the change log has grown']),
  ]
  const growth = isBrief ? 'The run was too short to judge growth.' : 'Nothing grew in the second half.'
  const verdict =
    breaches.length > 0 ? `Failed: ${breaches.join('; ')}.` : `Passed: no response was wrong. ${growth}`
  return {
    hasPassed: breaches.length === 0,
    text: [trends.table, ...restLinesOf(atRest), countsOf(tally), verdict].join('\n\n'),
  }
}

function trendsOf(readings: readonly Reading[], atRest: readonly RestReading[]) {
  const rows = [['node', 'second half', 'first third', 'last third', 'trend per hour', 'highest of the run']]
  const grown: string[] = []
  for (const node of readings[0]?.usages.keys() ?? []) {
    const series = measures.map(({ key, ...measure }) => ({
      ...measure,
      samples: readings.map(({ atMs, usages }) => ({ atMs, value: (usages[node] as Usage)[key] })),
    }))
    const restSamples = atRest.map(({ atMs, budgetsMb }) => ({ atMs, value: budgetsMb[node] as number }))
    for (const { name, shares, noise, samples } of [...series, { ...restMeasure, samples: restSamples }]) {
      if (samples.length === 0) continue
      const trend = trendOf(samples)
      if (hasGrown(trend, shares[node] ?? 0, noise)) grown.push(`"${name}" of node ${node + 1} has grown`)
      const highest = Math.max(...samples.map(({ value }) => value))
      const figures = [trend.early, trend.late, trend.perHour, highest].map((value) => value.toFixed(1))
      rows.push([String(node + 1), name, ...figures])
    }
  }
  return { table: markdownTable(rows), grown }
}

function restLinesOf(atRest: readonly RestReading[]): string[] {
  const valuesOf = (node: number) => atRest.map(({ budgetsMb }) => budgetsMb[node]?.toFixed(0)).join(', ')
  return atRest[0]?.budgetsMb.map((_, node) => `MB at rest, node ${node + 1}: ${valuesOf(node)}`) ?? []
}

/** Returns the reasons for which a run without a wrong response still proves too little. */
function reasonsInconclusive({ late, incomplete, writes }: Tally, readings: readonly Reading[]): string[] {
  return [
    ...(late.length > lateShareMax * readings.length ? ['the machine was too slow for a verdict'] : []),
    ...(incomplete > writes / 2 ? ['most writes named a lagging node'] : []),
  ]
}

function isLogPruned(readings: readonly Reading[]): boolean {
  return readings.every(({ atMs, events, writes }) => {
    const earlierWrites = readings.findLast((earlier) => earlier.atMs <= atMs - unprunedMs)?.writes ?? 0
    return events <= eventsKept + eventsPerWriteMax * (writes - earlierWrites)
  })
}

function countsOf({ requests, writes, incomplete, disturbed, wrong, late }: Tally): string {
  return [
    `${requests} requests, ${wrong.length} wrong responses, ${late.length} failures for lack of time.`,
    `${writes} writes, of which ${incomplete} named a lagging node. Faults made ${disturbed} writes or checks fail.`,
    ...wrong.slice(0, examplesMax).map((failure) => `- wrong: ${failure}`),
    ...late.slice(0, examplesMax).map((failure) => `- late: ${failure}`),
  ].join('\n')
}
