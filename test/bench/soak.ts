// Checks that the resource use of three nodes stays stable under all kinds of everyday traffic, Lua, writes,
// reloads and faults. README.md in this folder describes the method.
import { truncate } from 'node:fs/promises'
import { systemClock, withTimeout } from '../../src/base/clock.ts'
import { markdownTable, median } from '../support/measure.ts'
import { bundleProgram } from '../support/node/bundle.ts'
import { limitMemory } from '../support/node/memory-limit.ts'
import { type NodeProcess, patientCluster } from '../support/node/node-process.ts'
import { findProgram } from '../support/programs/program.ts'
import { lastLines, runningNodes } from '../support/wait.ts'
import type { BenchOptions } from './bench.ts'
import { setUpStage, temporaryDirectory } from './everyday/stage.ts'
import { trafficOf, traffics } from './everyday/traffic.ts'
import { addRoutes, databaseFor, logOf, startNode } from './everyday/troop.ts'
import { cpuUsOf, measureWork, sumOf, type Work } from './everyday/turns.ts'
import { type Fault, faults, type Victims } from './soak/faults.ts'
import { LuaLoad, luaPlugins } from './soak/lua-load.ts'
import { MixedLoad } from './soak/mixed-load.ts'
import { Tally } from './soak/tally.ts'
import { budgetMbOf, type Usage, usageOf } from './soak/usage.ts'
import { eventsKept, measures, type Reading, type RestReading, verdictOf } from './soak/verdict.ts'
import { Writer } from './soak/writer.ts'

interface Plan {
  readonly periods: number
  readonly periodMs: number
  /** Ten rounds bring all callers into the caches. */
  readonly warmUpRounds: number
  /** The number of requests of each kind, for each loaded node in a round. */
  readonly requests: number
  /** The time from the end of a fault to the next fault. */
  readonly calmMs: number
  /**
   * The first node and the load together use this share of one core, unless that would need too long a pause.
   */
  readonly coreShare: number
  readonly restMsMax: number
  /** Each period ends with this idle time, after which the idle memory is read. */
  readonly idleMs?: number
}

interface Run extends Victims {
  /** The first node. It has one worker and the limit of memory, and is reloaded but never stopped. */
  readonly measured: NodeProcess
  readonly nodes: readonly NodeProcess[]
  readonly loads: readonly MixedLoad[]
  readonly luaLoad: LuaLoad
  readonly writers: readonly Writer[]
  readonly tally: Tally
  readonly readings: Reading[]
  readonly restReadings: RestReading[]
  rounds: number
}

/** Each period of a toy run is one fault. */
const toyPlan: Plan = {
  periods: faults.length,
  periodMs: 0,
  warmUpRounds: 0,
  requests: 1,
  calmMs: 0,
  coreShare: 1,
  restMsMax: 0,
  idleMs: 0,
}

const memoryBytes = 512 * 2 ** 20
const warmUpRequests = 1000
/** By then every time limit of a node has passed, so a request that is still open has hung. */
const roundMsMax = 180_000
/** A reload discards Lua's state, and with it any leak in there, so the second node gets none. */
const roundsPerReload = 4

export async function bench({ toy, report, ...options }: BenchOptions): Promise<string> {
  const nginx = findProgram('nginx')
  if (nginx === undefined) return 'needs nginx: nothing was measured'
  await using releases = new AsyncDisposableStack()
  const through = await limitMemory(memoryBytes, releases)
  const run = await startRun(nginx, { toy, through: through ?? [] }, releases)
  const rows = [['until second', 'requests', 'CPU µs', '× the load', ...measures.map(({ name }) => name)]]
  const addRow = (row: string[]) => {
    rows.push(row)
    const atRest = run.restReadings.at(-1)?.budgetsMb.map((mb) => `${mb.toFixed(0)} MB at rest`) ?? []
    report?.(
      [...row, ...atRest, `${run.tally.wrong.length} wrong`, `${run.tally.late.length} late`].join('  '),
    )
  }
  const ending = await runPlan(run, toy ? toyPlan : planOf(options), addRow).then(() => undefined, String)
  const verdict = verdictOf(run.tally, run.readings, ending, run.restReadings)
  const limit = through
    ? 'Node 1, with 512 MB:'
    : 'Node 1, without a limit of memory, which only root can set:'
  const text = [limit, markdownTable(rows), verdict.text].join('\n\n')
  if (verdict.hasPassed) return text
  const outputs = run.nodes.map(({ output }, i) => `The last lines of node ${i + 1}:\n${lastLines(output)}`)
  throw new Error(['the cluster was not steady', text, ...outputs].join('\n\n'))
}

function planOf({ quick, long, minutes = long ? 60 : quick ? 2 : 20 }: Omit<BenchOptions, 'toy'>): Plan {
  const periods = 10
  const periodMs = (minutes * 60_000) / periods
  // After a longer pause, a node would collect its garbage as an idle one does.
  const plan = { periods, periodMs, warmUpRounds: 10, requests: 100, calmMs: 20_000, restMsMax: 8000 }
  // An idle node has returned its free memory after 32 s, and closes idle connections after 60 s.
  return long ? { ...plan, coreShare: 0.125, idleMs: 32_000 } : { ...plan, coreShare: 0.5 }
}

async function startRun(
  nginx: string,
  { toy, through }: { readonly toy: boolean; readonly through: readonly string[] },
  releases: AsyncDisposableStack,
): Promise<Run> {
  const stage = await setUpStage(nginx, releases)
  const database = await databaseFor(traffics, releases)
  const program = toy ? {} : { checkout: await temporaryDirectory(releases) }
  if (program.checkout) await bundleProgram(program.checkout)
  // A replaced worker would begin with fresh memory, and so hide a leak.
  const settings = {
    worker_timeout: '0ms',
    custom_plugins: luaPlugins,
    log: { keep_events: eventsKept },
    cluster: toy ? patientCluster : {},
  }
  const measured = await startNode(stage, database, { ...program, settings, through }, releases)
  const others = { ...program, settings, workers: toy ? 1 : 2 }
  const paused = await startNode(stage, database, others, releases)
  const restarted = await startNode(stage, database, others, releases)
  await addRoutes(stage, measured, traffics)
  // A toy run may share the machine with other tests, so all its rounds count as slow.
  const tally = toy ? new Tally(0) : new Tally()
  const nodes = [measured, paused, restarted]
  const loads = [measured, paused].map((node) =>
    releases.adopt(new MixedLoad(node, tally), (load) => load.close()),
  )
  const writers = nodes.map((node) => new Writer(node, nodes, tally))
  const luaLoad = new LuaLoad([measured, paused], tally)
  await luaLoad.addService(stage.upstreamPortOf(trafficOf('http')))
  const progress = { tally, readings: [], restReadings: [], rounds: 0 }
  return { database, measured, paused, restarted, nodes, loads, luaLoad, writers, ...progress }
}

async function runPlan(run: Run, plan: Plan, addRow: (row: string[]) => void): Promise<void> {
  // A cold first period would hide a later rise of the CPU time.
  for (let round = 0; round < plan.warmUpRounds; round++) await runRound(run, warmUpRequests, false)
  const startMs = systemClock.monotonic()
  let [faultsMade, faultDueMs] = [0, startMs + plan.calmMs]
  const runTurn = async () => {
    if (systemClock.monotonic() < faultDueMs) return runRound(run, plan.requests, false)
    const requests = await runFault(run, faults[faultsMade++ % faults.length] as Fault, plan.requests)
    faultDueMs = systemClock.monotonic() + plan.calmMs
    return requests
  }
  for (let period = 1; period <= plan.periods; period++) {
    const works: Work[] = []
    do works.push(await measureTurn(run, runTurn, plan))
    while (systemClock.monotonic() < startMs + period * plan.periodMs - (plan.idleMs ?? 0))
    if (plan.idleMs !== undefined) await measureAtRest(run, plan.idleMs)
    const seconds = (systemClock.monotonic() - startMs) / 1000
    addRow([seconds.toFixed(0), ...cellsOf(sumOf(works), run.readings.slice(-works.length))])
  }
}

/** Pauses after a slice of load, and then takes a reading. */
async function measureTurn(run: Run, runTurn: () => Promise<number>, plan: Plan): Promise<Work> {
  const work = await measureWork(run.measured.pid, runTurn)
  const restMs = (work.cpuMs + work.loadCpuMs) / plan.coreShare - work.wallMs
  await systemClock.sleep(Math.max(0, Math.min(restMs, plan.restMsMax)))
  const usages = await Promise.all([run.measured, run.paused].map(usageOf))
  const [{ events }] = await run.database.query('select count(*)::int as events from events')
  run.readings.push({ atMs: systemClock.monotonic(), usages, events, writes: run.tally.writes })
  return work
}

async function measureAtRest(run: Run, idleMs: number): Promise<void> {
  await systemClock.sleep(idleMs)
  const budgetsMb = await Promise.all([run.measured, run.paused].map(budgetMbOf))
  run.restReadings.push({ atMs: systemClock.monotonic(), budgetsMb })
}

/**
 * The load does the same work in each period, so its CPU time distinguishes a slower node from a slower
 * machine.
 */
function cellsOf(work: Work, readings: readonly Reading[]): string[] {
  const usages = readings.map(({ usages }) => usages[0] as Usage)
  return [
    String(work.requests),
    cpuUsOf(work).toFixed(0),
    (work.cpuMs / work.loadCpuMs).toFixed(2),
    ...measures.map(({ key }) => median(usages.map((usage) => usage[key])).toFixed(0)),
  ]
}

/** Runs rounds for as long as the fault lasts. Resolves like `runRound`. */
async function runFault(run: Run, fault: Fault, requestsOfKind: number): Promise<number> {
  let [isOver, requests] = [false, 0]
  const ended = fault(run).finally(() => {
    isOver = true
  })
  const runRounds = async () => {
    while (!isOver) requests += await runRound(run, requestsOfKind, true)
  }
  // If a round fails, a node that the fault is starting must not outlive the run.
  const rounds = runRounds()
  await Promise.allSettled([ended, rounds])
  await Promise.all([ended, rounds])
  return requests
}

/** Resolves with the number of requests of the load that the first node has served. */
async function runRound(run: Run, requestsOfKind: number, hasFault: boolean): Promise<number> {
  const { loads, luaLoad, writers, tally } = run
  const startMs = systemClock.monotonic()
  const round = Promise.all([
    Promise.all(loads.map((load) => load.sendRound(requestsOfKind))),
    luaLoad.sendRound(requestsOfKind),
    run.rounds++ % roundsPerReload === 0 && reload(run.measured),
    ...writers.map((writer) => writer.writeRound()),
  ])
  const [[requests = 0]] = await withTimeout(
    systemClock,
    roundMsMax,
    round,
    () => new Error('a request hangs'),
  )
  tally.endRound({ tookMs: systemClock.monotonic() - startMs, hasFault })
  const mustRun = hasFault ? [run.measured, run.paused] : run.nodes
  if (!mustRun.every((node) => runningNodes.has(node))) throw new Error('a node has ended')
  // The log of file-log would fill the disk. All nodes write to the same file.
  await truncate(logOf(run.measured))
  return requests
}

async function reload(node: NodeProcess): Promise<void> {
  const from = node.output.length
  node.signal('SIGHUP')
  await node.logged(/reloaded/, from)
}
