// Whether a node stays as it is: ten minutes of everyday traffic at a modest rate, half of it on connections
// that last and half on connections that come and go. nginx gets the same traffic in turns, which tells a
// slower node from a slower machine.
import { systemClock } from '../../src/base/clock.ts'
import { markdownTable } from '../support/measure.ts'
import { Exposition } from '../support/node/exposition.ts'
import type { NodeProcess } from '../support/node/node-process.ts'
import { findProgram } from '../support/programs/program.ts'
import type { BenchOptions } from './bench.ts'
import { Client } from './everyday/client.ts'
import { type Listening, startPeer } from './everyday/peers.ts'
import { type SplitStage, setSplitStage } from './everyday/stage.ts'
import { type Traffic, traffics } from './everyday/traffic.ts'
import { portOf, startTroop } from './everyday/troop.ts'
import { cpuUsOf, measureWork, sumOf, type Work } from './everyday/turns.ts'

/** A proxy for one kind of traffic. */
interface Target extends Listening {
  readonly traffic: Traffic
  readonly lasting: Client
}

interface Pair {
  readonly troop: Target
  readonly nginx: Target
}

const plans = {
  toy: { periods: 1, periodMs: 0, warmUps: 0 },
  quick: { periods: 4, periodMs: 15_000, warmUps: 10_000 },
  full: { periods: 10, periodMs: 60_000, warmUps: 10_000 },
}

const kinds = traffics.filter(({ isPaced, protocol }) => isPaced || protocol === 'grpc')
const requestsPerS = 1500
const visitMs = 250

/** A period shows the lowest reading of each, since garbage comes and goes. */
const gauges: Readonly<Record<string, (metrics: Exposition) => number>> = {
  'resident MB': (metrics) => metrics.value('troop_resident_memory_bytes') / 1e6,
  "worker's heap MB": (metrics) => metrics.value('troop_heap_used_bytes', { thread: 'workers' }) / 1e6,
  "main thread's heap MB": (metrics) => metrics.value('troop_heap_used_bytes', { thread: 'agent' }) / 1e6,
  'open files': (metrics) => metrics.value('troop_open_files'),
}

export async function bench({ toy, quick, report }: BenchOptions): Promise<string> {
  const nginx = findProgram('nginx')
  if (nginx === undefined) return 'needs nginx: nothing was measured'
  const { periods, periodMs, warmUps } = toy ? plans.toy : quick ? plans.quick : plans.full
  await using releases = new AsyncDisposableStack()
  const stage = await setSplitStage(nginx, releases)
  const node = await startTroop(stage, { traffics: kinds }, releases)
  await stage.cores.pin(node.pid, 'proxy')
  // A cold first minute would hide a later rise.
  for (const traffic of kinds) {
    const client = await Client.connect(portOf(node, traffic), traffic)
    await client.repeat(warmUps).finally(() => client.close())
  }
  const pairs = await connectPairs(stage, node, nginx, releases)
  const rows = [['until second', 'requests', 'CPU µs', '× nginx', ...Object.keys(gauges)]]
  const startMs = systemClock.monotonic()
  for (let period = 1; period <= periods; period++) {
    const cells = await measurePeriod(node, pairs, startMs + period * periodMs)
    const row = [String((period * periodMs) / 1000), ...cells]
    report?.(row.join('  '))
    rows.push(row)
  }
  return `${stage.cores.machine}\n\n${markdownTable(rows)}`
}

async function connectPairs(
  stage: SplitStage,
  node: NodeProcess,
  program: string,
  releases: AsyncDisposableStack,
) {
  const connect = async ({ pid, port }: Listening, traffic: Traffic): Promise<Target> => {
    const lasting = await Client.connect(port, traffic)
    releases.defer(() => lasting.close())
    return { pid, port, traffic, lasting }
  }
  const pairs: Pair[] = []
  for (const traffic of kinds) {
    const nginx = await startPeer(stage, { name: 'nginx', program }, traffic, releases)
    await stage.cores.pin(nginx.pid, 'proxy')
    const troop = { pid: node.pid, port: portOf(node, traffic) }
    pairs.push({ troop: await connect(troop, traffic), nginx: await connect(nginx, traffic) })
  }
  return pairs
}

/** Only whole rounds count, so that each period has the same mix of traffic. */
async function measurePeriod(node: NodeProcess, pairs: readonly Pair[], endMs: number): Promise<string[]> {
  const ours: Work[] = []
  const theirs: Work[] = []
  const readings: Exposition[] = []
  do {
    for (const { troop, nginx } of pairs) {
      ours.push(await measureWork(troop.pid, () => visit(troop)))
      readings.push(new Exposition((await node.ask('GET', '/metrics')).text))
      theirs.push(await measureWork(nginx.pid, () => visit(nginx)))
    }
  } while (systemClock.monotonic() < endMs)
  const work = sumOf(ours)
  return [
    String(work.requests),
    cpuUsOf(work).toFixed(0),
    (cpuUsOf(work) / cpuUsOf(sumOf(theirs))).toFixed(2),
    ...Object.values(gauges).map((read) => Math.min(...readings.map(read)).toFixed(0)),
  ]
}

/** Resolves with the number of responses. */
async function visit({ port, traffic, lasting }: Target): Promise<number> {
  const onLasting = await lasting.pace(requestsPerS, visitMs)
  const passing = await Client.connect(port, traffic)
  const onPassing = await passing.pace(requestsPerS, visitMs).finally(() => passing.close())
  return onLasting.length + onPassing.length
}
