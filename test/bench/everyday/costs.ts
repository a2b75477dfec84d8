// What a request costs each proxy. The proxies take short turns on one core, so that a slow moment of the machine hits all of them.
import { setTimeout as sleep } from 'node:timers/promises'
import { systemClock } from '../../../src/base/clock.ts'
import { inMs, quantile } from '../../support/measure.ts'
import { threadsCpuMs } from '../../support/usage.ts'
import type { Client } from './client.ts'
import { type Contender, type Field, startContenders } from './contenders.ts'
import type { Stage } from './stage.ts'
import type { Traffic } from './traffic.ts'

export interface Plan {
  /** Two starts of one program differ by several percent, so several starts share the rounds. */
  readonly starts: number
  /** A node is first asked until it has used this much CPU time. By then V8 has compiled the path of a request. */
  readonly warmUpCpuMs: number
  /** For each start. */
  readonly batches: number
  /** Rounds at half of the full load, for each start. */
  readonly pacedRounds: number
}

/** Turns are summed. Their median would leave out the garbage collections, which are rarer than turns. */
interface Work {
  requests: number
  cpuMs: number
  wallMs: number
}

interface Result {
  readonly name: string
  readonly batches: Work[]
  tookMs: readonly number[]
}

const turnMs = 50
const roundsPerBatch = 8
const pacedTurnMs = 250
/** The last lines of a log are written by then, and so counted with their turn. */
export const settleMs = 25

export function costColumns(base: string): string[] {
  return ['traffic', 'proxy', 'CPU µs', `× ${base}`, '±', 'requests/s', 'busy %', 'p99 at half, ms']
}

/** Returns a row for each proxy. */
export async function compareCosts(
  stage: Stage,
  field: Field,
  traffic: Traffic,
  plan: Plan,
): Promise<string[][]> {
  const results: Result[] = []
  for (let start = 0; start < plan.starts; start++) {
    await using releases = new AsyncDisposableStack()
    const contenders = await startContenders(stage, field, traffic, releases)
    if (start === 0) results.push(...contenders.map(({ name }) => ({ name, batches: [], tookMs: [] })))
    await measure(contenders, results, plan)
  }
  return results.map((result, i) => [i === 0 ? traffic.name : '', ...cellsOf(result, results[0] as Result)])
}

async function measure(
  contenders: readonly Contender[],
  results: readonly Result[],
  plan: Plan,
): Promise<void> {
  const entries = contenders.map((contender, i) => ({ ...contender, result: results[i] as Result }))
  for (const { pid, client, isCompiled } of entries) {
    await warmUp(pid, client, isCompiled ? plan.warmUpCpuMs / 10 : plan.warmUpCpuMs)
    // Otherwise the waiting proxies would close their connections as idle.
    for (const other of entries) await other.client.saturate(0)
  }
  for (let batch = 0; batch < plan.batches; batch++) {
    const turns = entries.map((): Work[] => [])
    for (let round = 0; round < roundsPerBatch; round++)
      for (const [i, contender] of rotated([...entries.entries()], batch + round))
        turns[i]?.push(await takeTurn(contender))
    for (const [i, { result }] of entries.entries()) result.batches.push(sumOf(turns[i] ?? []))
  }
  for (let round = 0; round < plan.pacedRounds; round++)
    for (const { client, result } of entries) {
      const halfRate = rateOf(sumOf(result.batches)) / 2
      result.tookMs = result.tookMs.concat(await client.pace(halfRate, pacedTurnMs))
    }
}

export async function warmUp(pid: number, client: Client, cpuMs: number): Promise<void> {
  const endMs = (await threadsCpuMs(pid)) + cpuMs
  while ((await threadsCpuMs(pid)) < endMs) await client.saturate(4 * turnMs)
}

async function takeTurn({ pid, client }: Contender): Promise<Work> {
  const cpuBeforeMs = await threadsCpuMs(pid)
  const startMs = systemClock.monotonic()
  const requests = await client.saturate(turnMs)
  const wallMs = systemClock.monotonic() - startMs
  await sleep(settleMs)
  return { requests, wallMs, cpuMs: (await threadsCpuMs(pid)) - cpuBeforeMs }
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
    meanOf(ratios).toFixed(2),
    batches === base.batches ? '' : (2 * standardErrorOf(ratios)).toFixed(2),
    rateOf(work).toFixed(0),
    ((100 * work.cpuMs) / work.wallMs).toFixed(0),
    tookMs.length === 0 ? '' : inMs(quantile(tookMs, 0.99)),
  ]
}

function sumOf(works: readonly Work[]): Work {
  const sum = (key: keyof Work) => works.reduce((total, work) => total + work[key], 0)
  return { requests: sum('requests'), cpuMs: sum('cpuMs'), wallMs: sum('wallMs') }
}

function cpuUsOf({ cpuMs, requests }: Work): number {
  return (1000 * cpuMs) / requests
}

function rateOf({ requests, wallMs }: Work): number {
  return (1000 * requests) / wallMs
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

function standardErrorOf(values: readonly number[]): number {
  const mean = meanOf(values)
  return Math.sqrt(meanOf(values.map((value) => (value - mean) ** 2)) / (values.length - 1))
}
