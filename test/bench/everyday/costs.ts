// What a request costs each proxy. The proxies take short turns on one core, so that a slow moment of the
// machine hits all of them.
import { inMs, mean, quantile, standardError } from '../../support/measure.ts'
import type { BusyShare } from './busy-note.ts'
import { type Contender, type Field, startContenders } from './contenders.ts'
import type { SplitStage } from './stage.ts'
import type { Traffic } from './traffic.ts'
import { busyPercentOf, cpuUsOf, rateOf, sumOf, takeTurn, type Work } from './turns.ts'

export interface Plan {
  /** Two starts of one program differ by several percent, so several starts share the rounds. */
  readonly starts: number
  /** Requests that a node gets first. By then V8 has compiled the path of a request. */
  readonly warmUps: number
  /** For each start. */
  readonly batches: number
  /** Rounds at half of the full load, for each start. */
  readonly pacedRounds: number
}

/** Both lists have an entry for each proxy. */
interface Comparison {
  readonly rows: string[][]
  readonly shares: BusyShare[]
}

interface Result {
  readonly name: string
  readonly batches: Work[]
  tookMs: readonly number[]
}

/**
 * In one piece, the warm-up of a node on a busy machine would outlast the idle connections of the other
 * proxies.
 */
const warmUpRounds = 5
const turnMs = 50
const roundsPerBatch = 8
const pacedTurnMs = 250

export function costColumns(base: string): string[] {
  return ['traffic', 'proxy', 'CPU µs', `× ${base}`, '±', 'requests/s', 'busy %', 'p99 at half, ms']
}

export async function compareCosts(
  stage: SplitStage,
  field: Field,
  traffic: Traffic,
  plan: Plan,
): Promise<Comparison> {
  const results: Result[] = []
  for (let start = 0; start < plan.starts; start++) {
    await using releases = new AsyncDisposableStack()
    const contenders = await startContenders(stage, field, traffic, releases)
    if (start === 0) results.push(...contenders.map(({ name }) => ({ name, batches: [], tookMs: [] })))
    await measure(contenders, results, plan)
  }
  return {
    rows: results.map((result, i) => [i === 0 ? traffic.name : '', ...cellsOf(result, results[0] as Result)]),
    shares: results.map(({ name, batches }) => ({
      traffic: traffic.name,
      proxy: name,
      percent: busyPercentOf(sumOf(batches)),
    })),
  }
}

async function measure(
  contenders: readonly Contender[],
  results: readonly Result[],
  plan: Plan,
): Promise<void> {
  const entries = contenders.map((contender, i) => ({ ...contender, result: results[i] as Result }))
  for (let round = 0; round < warmUpRounds; round++)
    for (const { client, isCompiled } of entries)
      await client.repeat((isCompiled ? plan.warmUps / 10 : plan.warmUps) / warmUpRounds)
  for (let batch = 0; batch < plan.batches; batch++) {
    const turns = entries.map((): Work[] => [])
    for (let round = 0; round < roundsPerBatch; round++)
      for (const [i, { pid, client }] of rotated([...entries.entries()], batch + round))
        turns[i]?.push(await takeTurn(pid, client, turnMs))
    for (const [i, { result }] of entries.entries()) result.batches.push(sumOf(turns[i] ?? []))
  }
  for (let round = 0; round < plan.pacedRounds; round++)
    for (const { client, result } of entries) {
      const halfRate = rateOf(sumOf(result.batches)) / 2
      result.tookMs = result.tookMs.concat(await client.pace(halfRate, pacedTurnMs))
    }
}

function rotated<T>(items: readonly T[], steps: number): T[] {
  const first = steps % items.length
  return [...items.slice(first), ...items.slice(0, first)]
}

function cellsOf({ name, batches, tookMs }: Result, base: Result): string[] {
  const work = sumOf(batches)
  const ratios = batches.map((batch, i) => cpuUsOf(batch) / cpuUsOf(base.batches[i] as Work))
  return [
    name,
    cpuUsOf(work).toFixed(1),
    mean(ratios).toFixed(2),
    batches === base.batches ? '' : (2 * standardError(ratios)).toFixed(2),
    rateOf(work).toFixed(0),
    String(busyPercentOf(work)),
    tookMs.length === 0 ? '' : inMs(quantile(tookMs, 0.99)),
  ]
}
