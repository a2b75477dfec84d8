// Measures the memory and CPU time of a node with and without a limit on its memory, compared with other
// checkouts and Kong. README.md in this folder describes the parts.
import { resolve } from 'node:path'
import { quietMs } from '../../src/base/threads/memory-release.ts'
import { markdownTable } from '../support/measure.ts'
import { findProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import type { BenchOptions } from './bench.ts'
import { measureBursts } from './container/bursts.ts'
import { measureEmbedded } from './container/embedded.ts'
import { endure } from './container/endurance.ts'
import { compareFootprints, type Gateway, startKongFor, startTroopFor } from './container/footprint.ts'
import { build, describe, install, type Size } from './container/installation.ts'
import { nameOf } from './everyday/contenders.ts'
import { Cores } from './everyday/cores.ts'
import { compareCosts, multipleOf, type Result } from './everyday/costs.ts'
import { type SplitStage, setUpSplitStage } from './everyday/stage.ts'
import { trafficOf } from './everyday/traffic.ts'
import { cpuUsOf, sumOf } from './everyday/turns.ts'

interface Run extends BenchOptions {
  readonly stage: SplitStage
  readonly checkouts: readonly string[]
  /** One for each checkout. */
  readonly bundles: ReadonlyMap<string, string>
  /**
   * A thread releases memory after a full idle period, which can begin up to one such period late. The
   * process releases it after that.
   */
  readonly restMs: number
}

const unlimited: Size = { workers: 1 }
const sizes: readonly Size[] = [
  unlimited,
  { limitMb: 512, workers: 1 },
  { limitMb: 512, workers: 2 },
  { limitMb: 256, workers: 1 },
]

const parts = { memory, cpu, bursts, postgres, endurance }

export async function bench(options: BenchOptions): Promise<string> {
  const nginx = findProgram('nginx')
  if (nginx === undefined) return 'needs nginx: nothing was measured'
  await using releases = new AsyncDisposableStack()
  const stage = await setUpSplitStage(nginx, new Cores(options.toy), releases)
  const checkouts = [...(options.against ?? []).map((checkout) => resolve(checkout)), root]
  const bundles = new Map<string, string>()
  for (const checkout of checkouts) bundles.set(checkout, await build(checkout, releases))
  const run = { ...options, stage, checkouts, bundles, restMs: options.toy ? 0 : 3.2 * quietMs }
  const results = [stage.cores.machine]
  for (const name of options.only ?? Object.keys(parts)) {
    if (!(name in parts)) throw new Error(`--only: expected ${Object.keys(parts).join(', ')}, got "${name}"`)
    results.push(await parts[name as keyof typeof parts](run))
    options.report?.(`${name} is done`)
  }
  return results.join('\n\n')
}

async function memory({ stage, checkouts, bundles, restMs, toy, quick, peers }: Run): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const kong = peers?.includes('none') ? undefined : findProgram('kong')
  const gateways: Gateway[] = kong ? [await startKongFor(stage, kong, releases)] : []
  for (const checkout of checkouts)
    for (const size of toy ? [unlimited] : sizes) {
      const installed = await install(bundles.get(checkout) as string, size.limitMb, releases)
      const through = [...installed.through, ...stage.cores.commandFor('proxy')]
      const options = { ...installed, through, workers: size.workers }
      gateways.push(await startTroopFor(stage, describe(checkout, size), options, releases))
    }
  return await compareFootprints(gateways, { restMs, requests: toy ? 10 : quick ? 12_000 : 50_000 })
}

/** Two kinds of request are compared in all sizes, and the others only without a limit. */
async function cpu(run: Run): Promise<string> {
  if (run.toy) return await compareCpu(run, sizes.slice(0, 2), ['http'])
  const inSizes = await compareCpu(run, sizes, ['http', 'plugins'])
  if (run.checkouts.length === 1) return inSizes
  return `${inSizes}\n\n${await compareCpu(run, [unlimited], ['http2', 'jwt', 'handshake', 'download', 'upload'])}`
}

async function compareCpu(run: Run, chosen: readonly Size[], kinds: readonly string[]): Promise<string> {
  const { stage, checkouts, bundles, toy, quick } = run
  const nodes = checkouts.flatMap((checkout) =>
    chosen.map((size) => ({
      name: describe(checkout, size),
      prepare: async (releases: AsyncDisposableStack) => ({
        ...(await install(bundles.get(checkout) as string, size.limitMb, releases)),
        workers: size.workers,
      }),
    })),
  )
  const plan = toy
    ? { starts: 1, restMs: 0, warmUps: 0, batches: 2, turnsPerBatch: 1, pacedRequests: 0 }
    : {
        starts: quick ? 1 : 3,
        restMs: quietMs + 500,
        warmUps: 30_000,
        batches: 4,
        turnsPerBatch: 48,
        pacedRequests: 0,
      }
  const traffics = kinds.map(trafficOf)
  const columns: string[][] = []
  for (const traffic of traffics) {
    const { results } = await compareCosts(stage, { peers: [], nodes }, traffic, plan)
    columns.push(results.map((result) => costOf(result, results[0] as Result)))
  }
  return markdownTable([
    ['CPU time of a request ÷ that of the first row', ...traffics.map(({ name }) => name)],
    ...nodes.map(({ name }, i) => [name, ...columns.map((cells) => cells[i] as string)]),
  ])
}

function costOf(result: Result, base: Result): string {
  const { value, error } = multipleOf(result, base)
  return result === base
    ? `${cpuUsOf(sumOf(base.batches)).toFixed(0)} µs`
    : `${value.toFixed(2)} ± ${error.toFixed(2)}`
}

async function bursts(run: Run): Promise<string> {
  await using releases = new AsyncDisposableStack()
  // A large heap is collected in steps first, which takes up to three more idle periods.
  const amounts = run.toy ? { webSockets: 10, consumers: 10 } : { webSockets: 9000, consumers: 9000 }
  return await measureBursts(run.stage, await installAll(run, releases), {
    ...amounts,
    restMs: 2 * run.restMs,
  })
}

async function postgres(run: Run): Promise<string> {
  await using releases = new AsyncDisposableStack()
  return await measureEmbedded(await installAll(run, releases), run.restMs)
}

function endurance({ stage, bundles, toy, minutes = 10 }: Run): Promise<string> {
  return endure(stage, bundles.get(root) as string, toy ? 1000 : minutes * 60_000)
}

async function installAll({ checkouts, bundles }: Run, releases: AsyncDisposableStack) {
  const installed = new Map<string, Awaited<ReturnType<typeof install>>>()
  for (const checkout of checkouts)
    installed.set(nameOf(checkout), await install(bundles.get(checkout) as string, undefined, releases))
  return installed
}
