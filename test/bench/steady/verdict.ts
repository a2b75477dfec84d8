// Decides whether a node has stayed as it was.
import type { Usage } from '../../soak/usage.ts'
import { hasGrown, trendOf } from '../../soak/verdict.ts'
import { markdownTable } from '../../support/measure.ts'
import type { Tally } from './tally.ts'

export interface Reading extends Usage {
  readonly atMs: number
}

/** A measure is flat if it rises by no more than this share and this much noise. */
export const measures = [
  { key: 'residentMb', name: 'resident MB', share: 0.03, noise: 5 },
  { key: 'heapMb', name: 'heaps, MB', share: 0.2, noise: 8 },
  { key: 'handles', name: 'open files', share: 0, noise: 10 },
] as const

/** With more failures for lack of time than this share of the rounds, a run proves too little. */
const lateShareMax = 0.05
const examplesMax = 5

/**
 * @param readings  one for each round
 * @param ending  why the run has ended before its time, if it has
 */
export function verdictOf(tally: Tally, readings: readonly Reading[], ending?: string) {
  const { requests, writes, wrong, late } = tally
  const faults = ending === undefined ? [] : [ending]
  if (wrong.length > 0) faults.push('responses were wrong')
  if (late.length > lateShareMax * readings.length) faults.push('the machine was too slow for a verdict')
  const rows = measures.map(({ key, name, share, noise }) => {
    const samples = readings.map((reading) => ({ atMs: reading.atMs, value: reading[key] }))
    const trend = trendOf(samples, 1 / 2)
    if (hasGrown(trend, share, noise)) faults.push(`"${name}" has grown`)
    const highest = Math.max(...samples.map(({ value }) => value))
    return [name, ...[trend.early, trend.late, trend.perHour, highest].map((value) => value.toFixed(1))]
  })
  const columns = ['second half', 'first third', 'last third', 'trend per hour', 'highest of the whole run']
  const counts = `${requests} requests, ${writes} writes, ${wrong.length} wrong responses, ${late.length} failures for lack of time.`
  const paragraphs = [
    markdownTable([columns, ...rows]),
    [counts, ...examplesOf('wrong', wrong), ...examplesOf('late', late)].join('\n'),
    faults.length > 0
      ? `Failed: ${faults.join('; ')}.`
      : 'Passed: no response was wrong, and memory and open files were flat in the second half.',
  ]
  return { hasPassed: faults.length === 0, text: paragraphs.join('\n\n') }
}

function examplesOf(kind: string, failures: readonly string[]): string[] {
  return failures.slice(0, examplesMax).map((failure) => `- ${kind}: ${failure}`)
}
