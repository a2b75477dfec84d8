// Measures what a start, an idle node and a write cost at one size of cluster.
import { systemClock } from '../../../src/base/clock.ts'
import { inMs, mean, median, p50p99 } from '../../support/measure.ts'
import type { NodeProcess } from '../../support/node/node-process.ts'
import { usageOf } from '../../support/usage.ts'
import { readSentBytes, sentBetween } from './sent-bytes.ts'
import type { Stage } from './stage.ts'

export interface CostsPlan {
  /** How long nodes stay idle before the measurement begins, since new nodes look for peers more often. */
  readonly settleMs: number
  readonly idleMs: number
  readonly writes: number
}

export const costsTables = {
  start: {
    title: 'All nodes start at once; CPU time is that of one node',
    head: 'CPU s until ready,until all are joined,all ready after s,most connections,false verdicts'.split(
      ',',
    ),
  },
  idle: {
    title: 'Idle; connections and transactions are those of all nodes, the rest is that of one node',
    head: 'connections,most connections,transactions/s,CPU ms/s,memory MB,sent B/s,false verdicts'.split(','),
  },
  write: {
    title: 'A write creates one route; CPU time is without the idle cost',
    head: 'writer CPU ms,follower CPU ms,p50 ms,p99 ms,failed,with lagging nodes,most connections,false verdicts'.split(
      ',',
    ),
  },
}

export type CostsTable = keyof typeof costsTables

/** The first writes load code and open connections, and are not counted. */
const warmUps = 10
/** The pause between two writes, so that nodes do not batch them. */
const pauseMs = 50
/** The wait after the last write, so that the nodes' deferred work is counted. */
const tailMs = 1500

/**
 * Hands each row to `add` as soon as it is measured.
 * @throws if the nodes cannot start or do not find each other
 */
export async function measureCosts(
  stage: Stage,
  plan: CostsPlan,
  add: (table: CostsTable, cells: readonly string[]) => void,
): Promise<void> {
  add('start', await measureStart(stage))
  await stage.createService()
  await systemClock.sleep(plan.settleMs)
  const idle = await measureIdle(stage, plan.idleMs)
  add('idle', idle.cells)
  add('write', await measureWrites(stage, plan.writes, idle.cpuMsPerS))
}

async function measureStart(stage: Stage): Promise<string[]> {
  const beganMs = systemClock.monotonic()
  const { cpuMs, failures } = await stage.fill()
  const readyMs = systemClock.monotonic() - beganMs
  if (failures.length > 0) {
    const held = `with up to ${mostConnections(stage)} connections`
    throw new Error(`${failures.length} nodes cannot start, ${held}; the first: ${failures[0]}`)
  }
  if (!(await stage.formed())) throw new Error('the nodes started, but do not all list each other as alive')
  const joinedCpuMs = mean((await readUsage(stage)).cpuMs)
  const seconds = [mean(cpuMs), joinedCpuMs, readyMs].map((ms) => (ms / 1000).toFixed(2))
  return [...seconds, mostConnections(stage), String(stage.verdicts.takeFalse())]
}

async function measureIdle(stage: Stage, idleMs: number) {
  const addresses = stage.nodes.map((node) => node.clusterAddress)
  const read = async () => ({
    sent: await readSentBytes(addresses),
    transactions: await stage.monitor.transactions(),
    ...(await readUsage(stage)),
  })
  const before = await read()
  stage.monitor.takeConnections()
  await systemClock.sleep(idleMs)
  const after = await read()
  const connections = stage.monitor.takeConnections()
  const seconds = (after.atMs - before.atMs) / 1000
  const cpuMsPerS = after.cpuMs.map((ms, i) => (ms - (before.cpuMs[i] as number)) / seconds)
  const cells = [
    String(median(connections)),
    String(Math.max(...connections)),
    ((after.transactions - before.transactions) / seconds).toFixed(1),
    mean(cpuMsPerS).toFixed(1),
    (after.residentBytes / 1e6).toFixed(0),
    before.sent && after.sent
      ? (sentBetween(before.sent, after.sent) / seconds / stage.size).toFixed(0)
      : '?',
    String(stage.verdicts.takeFalse()),
  ]
  return { cells, cpuMsPerS }
}

/** @param idleCpuMsPerS  of each node, in the order of `stage.serving` */
async function measureWrites(
  stage: Stage,
  count: number,
  idleCpuMsPerS: readonly number[],
): Promise<string[]> {
  await writeRoutes(stage, 'warm', warmUps)
  await systemClock.sleep(tailMs)
  const before = await readUsage(stage)
  const { timesMs, lagging } = await writeRoutes(stage, 'timed', count)
  await systemClock.sleep(tailMs)
  const after = await readUsage(stage)
  const seconds = (after.atMs - before.atMs) / 1000
  const [writerMs, ...followersMs] = after.cpuMs.map(
    (ms, i) => (ms - (before.cpuMs[i] as number) - (idleCpuMsPerS[i] as number) * seconds) / timesMs.length,
  )
  return [
    inMs(writerMs as number),
    inMs(mean(followersMs)),
    ...p50p99(timesMs),
    String(count - timesMs.length),
    String(lagging),
    mostConnections(stage),
    String(stage.verdicts.takeFalse()),
  ]
}

/**
 * Writes through the first node. Returns the times of the writes that succeeded, and how many of them listed
 * a lagging node.
 */
async function writeRoutes(stage: Stage, prefix: string, count: number) {
  const [writer] = stage.serving
  const endMs = systemClock.monotonic() + stage.limitMs
  const timesMs: number[] = []
  let lagging = 0
  for (let i = 0; i < count; i++) {
    const sentMs = systemClock.monotonic()
    if (sentMs > endMs) throw new Error(`only ${i} of ${count} writes ended within ${stage.limitMs / 1000} s`)
    const route = { paths: [`/${prefix}-${i}`] }
    const response = await stage
      .write(writer as NodeProcess, 'POST', '/services/shop/routes', route)
      .catch(() => undefined)
    if (response?.status === 201) timesMs.push(systemClock.monotonic() - sentMs)
    if (response?.headers['x-troop-lagging']) lagging++
    await systemClock.sleep(pauseMs)
  }
  return { timesMs, lagging }
}

/** Returns the CPU time of each node, and the mean of their memory. */
async function readUsage(stage: Stage) {
  const usages = await Promise.all([...stage.serving].map(({ pid }) => usageOf(pid)))
  return {
    atMs: systemClock.monotonic(),
    cpuMs: usages.map(({ cpuMs }) => cpuMs),
    residentBytes: mean(usages.map(({ residentBytes }) => residentBytes)),
  }
}

function mostConnections(stage: Stage): string {
  return String(Math.max(0, ...stage.monitor.takeConnections()))
}
