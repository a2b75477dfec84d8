// Measures what a request costs each proxy, and how long its slowest requests take. The proxies run in short
// alternating time slices ("turns") on one core, so that a slow moment of the machine hits all of them.
import { systemClock } from '../../../src/base/clock.ts'
import { standardError } from '../../support/measure.ts'
import { type Contender, type Lineup, startContenders } from './contenders.ts'
import type { SplitStage } from './stage.ts'
import type { Traffic } from './traffic.ts'
import { cpuUsOf, rateOf, sumOf, takeTurn, type Work } from './turns.ts'

export interface Plan {
  /** Two starts of one program differ by several percent, so several starts share the rounds. */
  readonly starts: number
  /**
   * A node collects its startup garbage once, when it is idle. Within a turn, that would add a tenth to the
   * cost.
   */
  readonly restMs: number
  /** The number of warm-up requests for a node. By then V8 has compiled the path of a request. */
  readonly warmUps: number
  /** The number for each start of the proxies. */
  readonly batches: number
  /** For all proxies together, so that a batch takes about the same time however many take part. */
  readonly turnsPerBatch: number
  /** Requests that each proxy gets at the fixed rate, for each start. */
  readonly pacedRequests: number
}

export interface Comparison {
  readonly traffic: Traffic
  /** The first result is the baseline for ratios. The last result belongs to this checkout. */
  readonly results: readonly Result[]
  /** The fixed rate, if the traffic has been sent at one. */
  readonly pacedPerS: number | undefined
}

export interface Result {
  readonly name: string
  readonly batches: Work[]
  /** The times of the requests at the fixed rate. A proxy that cannot reach that rate has none. */
  readonly tookMs: number[]
}

interface Entry extends Contender {
  readonly result: Result
}

/**
 * If it were not split up, the warm-up of a node on a busy machine would outlast the idle connections of the
 * other proxies.
 */
const warmUpRounds = 10
const turnMs = 50
const pacedTurnMs = 250

export async function compareCosts(
  stage: SplitStage,
  field: Lineup,
  traffic: Traffic,
  plan: Plan,
): Promise<Comparison> {
  const results: Result[] = []
  let pacedPerS: number | undefined
  for (let start = 0; start < plan.starts; start++) {
    await using releases = new AsyncDisposableStack()
    const contenders = await startContenders(stage, field, traffic, releases)
    if (start === 0) results.push(...contenders.map(({ name }) => ({ name, batches: [], tookMs: [] })))
    const entries = contenders.map((contender, i) => ({ ...contender, result: results[i] as Result }))
    await systemClock.sleep(plan.restMs)
    await warmUp(entries, plan.warmUps / (traffic.weight ?? 1))
    await measureCosts(entries, plan)
    if (!traffic.isPaced) continue
    pacedPerS ??= peakOf(results.at(-1) as Result) / 2
    await measureTimes(entries, pacedPerS, plan.pacedRequests)
  }
  return { traffic, results, pacedPerS }
}

/** Returns the CPU time of a request as a multiple of that of `base`, and two standard errors of it. */
export function multipleOf(result: Result, base: Result): { value: number; error: number } {
  const ratios = result.batches.map((batch, i) => cpuUsOf(batch) / cpuUsOf(base.batches[i] as Work))
  const value = cpuUsOf(sumOf(result.batches)) / cpuUsOf(sumOf(base.batches))
  return { value, error: 2 * standardError(ratios) }
}

async function warmUp(entries: readonly Entry[], requests: number): Promise<void> {
  for (let round = 0; round < warmUpRounds; round++)
    for (const { client, warmUpShare } of entries)
      await client.repeat((requests * warmUpShare) / warmUpRounds)
}

async function measureCosts(entries: readonly Entry[], plan: Plan): Promise<void> {
  const rounds = Math.ceil(plan.turnsPerBatch / Math.max(entries.length, 3))
  for (let batch = 0; batch < plan.batches; batch++) {
    const turns = entries.map((): Work[] => [])
    for (let round = 0; round < rounds; round++)
      for (const [i, { pid, client }] of rotated([...entries.entries()], batch * rounds + round))
        turns[i]?.push(await takeTurn(pid, client, turnMs))
    for (const [i, { result }] of entries.entries()) result.batches.push(sumOf(turns[i] ?? []))
  }
}

/** Above a proxy's peak rate, the latencies would only reflect the length of a turn. */
async function measureTimes(
  entries: readonly Entry[],
  requestsPerS: number,
  requests: number,
): Promise<void> {
  const able = entries.filter(({ result }) => peakOf(result) > requestsPerS)
  const rounds = Math.ceil((1000 * requests) / requestsPerS / pacedTurnMs)
  for (let round = 0; round < rounds; round++)
    for (const { client, result } of rotated(able, round))
      result.tookMs.push(...(await client.pace(requestsPerS, pacedTurnMs)))
}

function peakOf({ batches }: Result): number {
  return rateOf(sumOf(batches))
}

function rotated<T>(items: readonly T[], steps: number): T[] {
  const first = steps % items.length
  return [...items.slice(first), ...items.slice(0, first)]
}
