// Measures a proxy's throughput under a "crowd": ten times as many clients as its connection limit, all
// calling a service that takes 100 ms.
import { readFile } from 'node:fs/promises'
import { systemClock } from '../../../src/base/clock.ts'
import { inMs, markdownTable, mean, quantile } from '../../support/measure.ts'
import { limitMemory } from '../../support/node/memory-limit.ts'
import { type Probed, probe } from './probe.ts'
import type { Contender } from './proxies.ts'
import { delayedPath } from './services.ts'
import { countSuccesses } from './successes.ts'

export interface CrowdPlan {
  readonly connections: number
  /** A node compiles its code during this time. */
  readonly warmUpS: number
  /** The duration of each run whose clients fit within the connection limit. */
  readonly fittingS: number
  /** The duration of the probe before and after the crowd. */
  readonly probeS: number
  /** The duration of the run with the crowd. */
  readonly seconds: number
}

const memoryBytes = 512 * 1024 * 1024
const path = delayedPath(100)

/** The peak is the best rate with clients for these shares of the connections, or with the crowd. */
const fittingShares = [0.7, 0.9]

const recoveryMs = 2000

export async function measureCrowd(contenders: readonly Contender[], plan: CrowdPlan): Promise<string> {
  const head = ['Proxy', 'Peak, 200s/s', 'With the crowd, % of it', 'Worst second, %', 'Most memory, MB']
  const rows = [
    [...head, 'Healthy route: failed; over 5 s; all', 'p99 before; 2 s after, ms', '200s/s after, %'],
  ]
  await using releases = new AsyncDisposableStack()
  const through = await limitMemory(memoryBytes, releases)
  for (const contender of contenders)
    rows.push([contender.name, ...(await cellsOf(contender, through, plan))])
  const limit = through ? 'A node had 512 MB.' : 'A node had no limit of memory, since only root can set one.'
  return `${markdownTable(rows)}\n\n${limit}`
}

async function cellsOf(contender: Contender, through: readonly string[] = [], plan: CrowdPlan) {
  const { connections, warmUpS, fittingS, probeS, seconds } = plan
  const fittingClients = fittingShares.map((share) => Math.round(share * connections))
  await using releases = new AsyncDisposableStack()
  const { pid, port } = await contender.start({ connections, through }, releases)
  const rateOf = async (clients: number) => mean(await countSuccesses(port, path, clients, fittingS))
  if (warmUpS > 0) await countSuccesses(port, path, connections, warmUpS)
  const before = await probe(port, probeS)
  const fitting: number[] = []
  for (const clients of fittingClients) fitting.push(await rateOf(clients))
  const [crowded, during] = await Promise.all([
    countSuccesses(port, path, 10 * connections, seconds),
    probe(port, seconds),
  ])
  await systemClock.sleep(recoveryMs)
  const after = await probe(port, probeS)
  const rateAfter = await rateOf(fittingClients[0] as number)
  const peak = Math.max(...fitting, mean(crowded))
  return [
    peak.toFixed(0),
    percent(mean(crowded) / peak),
    percent(Math.min(...crowded) / peak),
    await mostMemory(pid),
    `${during.lost - during.late}; ${during.late}; ${during.tookMs.length}`,
    `${p99Of(before)}; ${p99Of(after)}`,
    percent(rateAfter / (fitting[0] as number)),
  ]
}

function percent(share: number): string {
  return (100 * share).toFixed(0)
}

function p99Of({ tookMs, lost }: Probed): string {
  return lost > 0 ? `${lost} lost` : inMs(quantile(tookMs, 0.99))
}

async function mostMemory(pid: number): Promise<string> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '')
  const [, kB] = /^VmHWM:\s+(\d+) kB$/m.exec(status) ?? []
  return kB === undefined ? 'killed' : (Number(kB) / 1024).toFixed(0)
}
