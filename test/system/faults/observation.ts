// Statistics of the clients' requests during one injected fault.

import type { CheckResult } from './checker.ts'
import type { History, Outcome, ProxyResponse } from './history.ts'
import { cachedRoutes } from './registers.ts'

export interface Observation extends CheckResult {
  readonly writes: Readonly<Record<Outcome, number>>
  /** The number of successful responses on cached routes. */
  readonly served: number
  /** Failed responses on cached routes, by status, from nodes that the fault did not target. */
  readonly failed: Readonly<Record<string, number>>
  /** Like `failed`, for nodes that the fault targeted. */
  readonly failedOnAfflicted: Readonly<Record<string, number>>
  /**
   * The longest time without a successful response from one of the untargeted nodes. Undefined if there was
   * no such node.
   */
  readonly gapMs: number | undefined
  /** Like `gapMs`, for nodes that the fault targeted. */
  readonly gapOnAfflictedMs: number | undefined
  /**
   * The time from the repair until all nodes agree on the membership, and a write through each node is
   * complete.
   */
  readonly convergedMs: number
}

/** Returns the statistics that can be derived from the history alone. */
export function countsOf(history: History): Omit<Observation, keyof CheckResult | 'convergedMs'> {
  const writes = { complete: 0, incomplete: 0, refused: 0, unknown: 0 }
  for (const { outcome } of history.writes) writes[outcome]++
  const answers = history.answers.filter(({ register }) => cachedRoutes.includes(register))
  const served = answers.filter(({ status }) => status === 200)
  const failed = answers.filter(({ status }) => status !== 200)
  const isAfflicted = (answer: ProxyResponse) => history.isAfflicted(answer)
  const afflicted = new Set(history.afflictions.map(({ node }) => node))
  const gapsOf = (isWanted: (node: number) => boolean) =>
    [...Map.groupBy(served, ({ node }) => node)]
      .filter(([node]) => isWanted(node))
      .map(([, own]) => longestGapMs(own))
  return {
    writes,
    served: served.length,
    failed: countBy(failed.filter((answer) => !isAfflicted(answer))),
    failedOnAfflicted: countBy(failed.filter(isAfflicted)),
    gapMs: longest(gapsOf((node) => !afflicted.has(node))),
    gapOnAfflictedMs: longest(gapsOf((node) => afflicted.has(node))),
  }
}

function countBy(answers: readonly ProxyResponse[]): Record<string, number> {
  const groups = Map.groupBy(answers, ({ status, why = '' }) => `${status} ${why}`.trim())
  return Object.fromEntries([...groups].map(([status, { length }]) => [status, length]))
}

function longestGapMs(answers: readonly ProxyResponse[]): number {
  const times = answers.map(({ endedAt }) => endedAt).sort((a, b) => a - b)
  return times.reduce((longest, at, i) => Math.max(longest, i === 0 ? 0 : at - (times[i - 1] as number)), 0)
}

function longest(all: readonly number[]): number | undefined {
  return all.length === 0 ? undefined : Math.max(...all)
}
