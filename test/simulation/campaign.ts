// Runs many simulation seeds, distributed in blocks to the available processes, and prints the progress and a
// summary.
import { availableParallelism } from 'node:os'
import { ChildProcessRunner, inProcessRunner, ownResourceUsage, type SeedRunner } from './crew.ts'
import { soakSeedsMin } from './marks.ts'
import type { PlanOptions } from './plan.ts'
import { countsOf } from './report.ts'
import { Tally } from './tally.ts'

export interface CampaignOptions extends Omit<PlanOptions, 'seed'> {
  readonly from: number
  /** The number of seeds. Infinite if only the time limits the run. */
  readonly count: number
  /** The deadline, on the clock of Date.now(). */
  readonly endMs: number
  readonly jobs: number
  /** Called once for a seed that has failed. */
  readonly failed: (seed: number) => Promise<void>
}

/** The seeds in one block: a few seconds of work, so that all processes finish at about the same time. */
const blockSeeds = 25
/** The run stops after this many failures, which are enough to investigate. */
const failuresMax = 5
const progressMs = 10_000

/** @returns true if all seeds have passed */
export async function runCampaign(options: CampaignOptions): Promise<boolean> {
  const { from, count, endMs, jobs, failed, ...plan } = options
  const startMs = Date.now()
  const tally = new Tally()
  const runners: SeedRunner[] =
    jobs > 1 ? Array.from({ length: jobs }, () => new ChildProcessRunner()) : [inProcessRunner]
  let dealt = 0
  let shownMs = startMs
  const isOver = () => dealt >= count || Date.now() >= endMs || tally.sum.failed.length >= failuresMax

  const work = async (hand: SeedRunner) => {
    while (!isOver()) {
      const block = { ...plan, from: from + dealt, count: Math.min(blockSeeds, count - dealt) }
      dealt += block.count
      const sum = await hand.run(block)
      tally.add(sum)
      for (const seed of sum.failed) await failed(seed)
      if (Date.now() - shownMs < progressMs) continue
      shownMs = Date.now()
      process.stderr.write(`${progressOf(tally, runners, startMs)}\n`)
    }
  }
  try {
    await Promise.all(runners.map(work))
  } finally {
    for (const hand of runners) hand.stop()
  }
  process.stdout.write(summaryOf(tally, runners, startMs, from))
  const { unreached } = tally.marks
  const { seeds, failed: failures } = tally.sum
  return failures.length === 0 && (seeds < soakSeedsMin || unreached.length === 0)
}

/** The CPU time of all seed runners, and of this process, which distributes the seeds. */
function cpuSeconds(runners: readonly SeedRunner[]): number {
  const others = runners.filter((hand) => hand !== inProcessRunner)
  return (
    [ownResourceUsage(), ...others.map((hand) => hand.used())].reduce((sum, { cpuMs }) => sum + cpuMs, 0) /
    1000
  )
}

function progressOf(tally: Tally, runners: readonly SeedRunner[], startMs: number): string {
  const { seeds, failed } = tally.sum
  const memory = Math.max(...runners.map((hand) => hand.used().memoryBytes))
  return [
    `${seeds} seeds, ${failed.length} failed, ${wholeSeconds(Date.now() - startMs)}`,
    `${(seeds / cpuSeconds(runners)).toFixed(1)} for each CPU second`,
    `${Math.round(memory / 2 ** 20)} MiB at most`,
  ].join('; ')
}

function summaryOf(tally: Tally, runners: readonly SeedRunner[], startMs: number, from: number): string {
  const { seeds, failed, nodes, faults, writes, simulatedMs } = tally.sum
  const { unreached } = tally.marks
  const cpu = cpuSeconds(runners)
  const each = (sum: number) => (sum / seeds).toFixed(2)
  const lines = [
    ...(unreached.length > 0 ? [`never: ${unreached.join('; ')}`, ''] : []),
    `${seeds} seeds from ${from}: ${failed.length} failed${failed.length > 0 ? ` (${failed.join(', ')})` : ''}`,
    `each, on average: ${each(nodes)} nodes, ${each(faults)} faults, ${each(writes)} writes, ${each(simulatedMs / 1000)} s`,
    `simulated: ${(simulatedMs / 3_600_000).toFixed(1)} h`,
    `wall time: ${wholeSeconds(Date.now() - startMs)}, ${runners.length} of ${availableParallelism()} cores`,
    `CPU time: ${cpu.toFixed(1)} s; ${(seeds / cpu).toFixed(1)} seeds for each CPU second`,
  ]
  return `${countsOf(tally.marks)}\n${lines.join('\n')}\n`
}

function wholeSeconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`
}
