// Whether a node of 512 MB stays as it is under all kinds of everyday traffic and writes, for ten minutes or,
// with `--long`, for an hour. README.md in this folder describes the method.
import { truncate } from 'node:fs/promises'
import { systemClock } from '../../src/base/clock.ts'
import { usageOf } from '../soak/usage.ts'
import { markdownTable, median } from '../support/measure.ts'
import { type NodeProcess, patientCluster } from '../support/node/node-process.ts'
import { findProgram } from '../support/programs/program.ts'
import { lastLines, runningNodes } from '../support/wait.ts'
import type { BenchOptions } from './bench.ts'
import { setStage } from './everyday/stage.ts'
import { traffics } from './everyday/traffic.ts'
import { logOf, startTroop } from './everyday/troop.ts'
import { cpuUsOf, measureWork, sumOf, type Work } from './everyday/turns.ts'
import { limitMemory } from './overload/memory-limit.ts'
import { MixedLoad } from './steady/mixed-load.ts'
import { Tally } from './steady/tally.ts'
import { measures, type Reading, verdictOf } from './steady/verdict.ts'
import { Writer } from './steady/writer.ts'

interface Plan {
  readonly periods: number
  readonly periodMs: number
  readonly warmUpRounds: number
  /** The node and the load together use this share of one core. */
  readonly coreShare: number
}

interface Run {
  readonly node: NodeProcess
  readonly load: MixedLoad
  readonly writer: Writer
  readonly tally: Tally
  readonly readings: Reading[]
}

const plans = {
  toy: { periods: 1, periodMs: 0, warmUpRounds: 0, coreShare: 1 },
  quick: { periods: 4, periodMs: 15_000, warmUpRounds: 10, coreShare: 0.5 },
  full: { periods: 10, periodMs: 60_000, warmUpRounds: 10, coreShare: 0.5 },
  long: { periods: 12, periodMs: 300_000, warmUpRounds: 10, coreShare: 0.15 },
} satisfies Record<string, Plan>

const memoryBytes = 512 * 2 ** 20
/** Requests of each kind in a round. Ten rounds of a warm-up bring all callers into the node's cache. */
const requests = { measured: 100, warmUp: 1000 }
/** By then every time limit of the node has passed, so a request that is still open hangs. */
const roundMsMax = 180_000
/** After a longer rest, the node would collect its garbage as an idle one does. */
const restMsMax = 8000

export async function bench({ toy, quick, long, report }: BenchOptions): Promise<string> {
  const nginx = findProgram('nginx')
  if (nginx === undefined) return 'needs nginx: nothing was measured'
  const plan = toy ? plans.toy : quick ? plans.quick : long ? plans.long : plans.full
  await using releases = new AsyncDisposableStack()
  const through = await limitMemory(memoryBytes, releases)
  if (long && !through) throw new Error('--long needs a limit of memory, which only root can set')
  const run = await startRun(nginx, through ?? [], releases)
  const columns = ['until second', 'requests', 'CPU µs', '× the load', ...measures.map(({ name }) => name)]
  const rows: string[][] = []
  const addRow = (row: string[]) => {
    rows.push(row)
    report?.([...row, `${run.tally.wrong.length} wrong`, `${run.tally.late.length} late`].join('  '))
  }
  const ending = await runPlan(run, plan, addRow).then(() => undefined, String)
  const verdict = verdictOf(run.tally, run.readings, ending)
  const limit = through ? 'The node had 512 MB.' : 'The node had no limit of memory: only root can set one.'
  const text = [limit, markdownTable([columns, ...rows]), verdict.text].join('\n\n')
  if (verdict.hasPassed) return text
  throw new Error(`the node was not steady\n\n${text}\n\nIts last lines:\n${lastLines(run.node.output)}`)
}

async function startRun(nginx: string, through: readonly string[], releases: AsyncDisposableStack) {
  const stage = await setStage(nginx, releases)
  // A replaced worker would begin with fresh memory, and so hide a leak.
  const settings = { cluster: patientCluster, worker_timeout: '0ms' }
  const node = await startTroop(stage, { traffics, settings, through }, releases)
  const tally = new Tally()
  const load = new MixedLoad(node, tally)
  releases.defer(() => load.close())
  return { node, load, writer: new Writer(node, tally), tally, readings: [] }
}

async function runPlan(run: Run, plan: Plan, addRow: (row: string[]) => void): Promise<void> {
  // A cold first period would hide a later rise of the CPU time.
  for (let round = 0; round < plan.warmUpRounds; round++) await runRound(run, requests.warmUp)
  const startMs = systemClock.monotonic()
  for (let period = 1; period <= plan.periods; period++) {
    const cells = await measurePeriod(run, plan.coreShare, startMs + period * plan.periodMs)
    addRow([String((period * plan.periodMs) / 1000), ...cells])
  }
}

/** The load does the same work in each period, so its CPU time tells a slower node from a slower machine. */
async function measurePeriod(run: Run, coreShare: number, endMs: number): Promise<string[]> {
  const works: Work[] = []
  do {
    const work = await measureWork(run.node.pid, () => runRound(run, requests.measured))
    works.push(work)
    const restMs = (work.cpuMs + work.loadCpuMs) / coreShare - work.wallMs
    await systemClock.sleep(Math.max(0, Math.min(restMs, restMsMax)))
    run.readings.push({ ...(await usageOf(run.node)), atMs: systemClock.monotonic() })
  } while (systemClock.monotonic() < endMs)
  const work = sumOf(works)
  const readings = run.readings.slice(-works.length)
  return [
    String(work.requests),
    cpuUsOf(work).toFixed(0),
    (work.cpuMs / work.loadCpuMs).toFixed(2),
    ...measures.map(({ key }) => median(readings.map((reading) => reading[key])).toFixed(0)),
  ]
}

/** Resolves with the number of responses. */
async function runRound({ node, load, writer, tally }: Run, requestsOfKind: number): Promise<number> {
  const [startMs, requestsBefore] = [systemClock.monotonic(), tally.requests]
  const hang = Promise.withResolvers<never>()
  const timer = systemClock.after(roundMsMax, () => hang.reject(new Error('a request hangs')))
  const round = Promise.all([load.sendRound(requestsOfKind), writer.writeRound()])
  await Promise.race([round, hang.promise]).finally(() => timer.cancel())
  tally.endRound(systemClock.monotonic() - startMs)
  if (!runningNodes.has(node)) throw new Error('the node has ended')
  // The log would fill the disk.
  await truncate(logOf(node))
  return tally.requests - requestsBefore
}
