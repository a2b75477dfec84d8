// Measures one load. The clusters take turns, so that a slow moment of the machine hits all of them.
import { systemClock } from '../../../src/base/clock.ts'
import { mean } from '../../support/measure.ts'
import { childrenCpuMs, processTreeCpuMs, threadsCpuMs } from '../../support/usage.ts'
import type { Cluster } from './clusters.ts'
import { type Counts, countWork } from './counts.ts'
import type { Load, Writers } from './load.ts'

export interface Plan {
  /** Writes that a cluster gets before the rounds of each load. */
  readonly warmUps: number
  readonly rounds: number
  readonly turnMs: number
  readonly fileRounds: number
  /** The number of entities in a file. */
  readonly entities: number
  readonly countedWrites: number
}

interface Run {
  readonly clusters: readonly Cluster[]
  readonly plan: Plan
  /** Nothing is counted without this program. */
  readonly strace: string | undefined
  readonly report: (line: string) => void
}

export interface Comparison {
  readonly load: Load
  /** The last result is of this checkout. */
  readonly results: readonly Result[]
}

export interface Result {
  readonly name: string
  readonly turns: Turn[]
  counts?: Counts | undefined
}

export interface Turn {
  readonly writes: number
  readonly wallMs: number
  /** In the order of `cpuUsers`. */
  readonly cpuMs: readonly number[]
}

interface Entry extends Result {
  readonly cluster: Cluster
  readonly writers: Writers
}

export const cpuUsers = ['first node', 'each other node', 'Postgres', 'client']

/** A cluster is idle once it has used less than `idleShareMax` of a core for this long. */
const settleMs = 100
const idleShareMax = 0.2
const settlingsMax = 300
/** A node closes idle connections to Postgres while other clusters take turns. These writes reopen them. */
const leadInWrites = 20

export async function compare(load: Load, { clusters, plan, strace, report }: Run): Promise<Comparison> {
  await using releases = new AsyncDisposableStack()
  const entries: Entry[] = []
  for (const cluster of clusters) {
    const writers = await load.prepare(cluster, releases)
    if (writers) entries.push({ name: cluster.name, turns: [], cluster, writers })
  }
  await Promise.all(entries.map(({ writers }) => writers.warmUp(plan.warmUps)))
  for (const { cluster } of entries) await settle(cluster)
  for (let round = 0; round < (load.isFile ? plan.fileRounds : plan.rounds); round++) {
    for (const entry of round % 2 === 0 ? entries : entries.toReversed())
      entry.turns.push(await takeTurn(entry, load, plan))
    const rates = entries.map(({ name, turns }) => `${name} ${rateOf(turns[round] as Turn).toFixed(0)}/s`)
    report(`${load.name}: ${rates.join(', ')}`)
  }
  if (strace) for (const entry of entries) entry.counts = await count(entry, strace, plan.countedWrites)
  return { load, results: entries }
}

export function rateOf({ writes, wallMs }: Turn): number {
  return (1000 * writes) / wallMs
}

async function takeTurn({ cluster, writers }: Entry, { isFile }: Load, plan: Plan): Promise<Turn> {
  if (!isFile) await writers.warmUp(leadInWrites)
  const before = [...(await settle(cluster)), await clientCpuMs()]
  const startMs = systemClock.monotonic()
  const writes = await (isFile
    ? writers.write(plan.entities)
    : writers.write(Number.POSITIVE_INFINITY, plan.turnMs))
  const wallMs = systemClock.monotonic() - startMs
  const clientMs = await clientCpuMs()
  const after = [...(await settle(cluster)), clientMs]
  await writers.clear?.(writes)
  await settle(cluster)
  return { writes, wallMs, cpuMs: after.map((ms, i) => ms - (before[i] as number)) }
}

/**
 * Waits for the work that follows the last response: Troop commits its local copies, and Kong inserts its
 * cluster events. That work belongs to the turn that caused it. Returns the result of `serversCpuMs`.
 */
async function settle(cluster: Cluster): Promise<number[]> {
  let cpuMs = await serversCpuMs(cluster)
  for (let i = 0; i < settlingsMax; i++) {
    const before = cpuMs
    await systemClock.sleep(settleMs)
    cpuMs = await serversCpuMs(cluster)
    const usedMs = cpuMs.reduce((sum, ms, user) => sum + ms - (before[user] as number), 0)
    if (usedMs < settleMs * idleShareMax) return cpuMs
  }
  throw new Error(`${cluster.name} is still busy ${(settlingsMax * settleMs) / 1000} s after its last write`)
}

async function serversCpuMs({ nodes, postgres }: Cluster): Promise<number[]> {
  const [first, ...others] = nodes
  // Only the first node gets files, which it reads in a child process.
  const firstMs = await processTreeCpuMs(first.pid)
  const othersMs = await Promise.all(others.map(({ pid }) => threadsCpuMs(pid)))
  return [firstMs, mean(othersMs), await processTreeCpuMs(postgres.pid)]
}

/** The clients are this process and the commands that it has run. */
async function clientCpuMs(): Promise<number> {
  return (await threadsCpuMs(process.pid)) + (await childrenCpuMs(process.pid))
}

async function count(
  { cluster, writers }: Entry,
  strace: string,
  writes: number,
): Promise<Counts | undefined> {
  await writers.warmUp(leadInWrites)
  const counts = await countWork(strace, cluster, async () => {
    await writers.write(writes)
    await settle(cluster)
    return writes
  })
  if (counts) await writers.clear?.(writes)
  return counts
}
