// Measures what a phase costs Postgres, the control planes and the light followers (minimal data planes).
import { systemClock } from '../../../src/base/clock.ts'
import { median } from '../../support/measure.ts'
import { usageOf } from '../../support/usage.ts'
import type { Stage } from '../fleet/stage.ts'
import type { Crowd } from './crowd.ts'

export const loadHead: readonly string[] = [
  'took s',
  'connections',
  'most',
  'transactions/s',
  'Postgres CPU ms/s',
  'control plane CPU ms/s',
  'its memory MB',
  'followers CPU ms/s',
]

/** Returns the cells of `loadHead`. They show the control plane that has used the most CPU time. */
export async function measureLoad(stage: Stage, crowd: Crowd, phase: () => Promise<void>): Promise<string[]> {
  const before = await read(stage, crowd)
  stage.monitor.takeConnections()
  await phase()
  const after = await read(stage, crowd)
  const connections = stage.monitor.takeConnections()
  const seconds = (after.atMs - before.atMs) / 1000
  const perSecond = (amount: number) => (amount / seconds).toFixed(0)
  const [busiest] = [...after.controlPlanes]
    .map(([pid, usage]) => ({ ...usage, cpuMs: usage.cpuMs - (before.controlPlanes.get(pid)?.cpuMs ?? 0) }))
    .sort((a, b) => b.cpuMs - a.cpuMs)
  return [
    seconds.toFixed(1),
    String(median(connections)),
    String(Math.max(0, ...connections)),
    perSecond(after.transactions - before.transactions),
    perSecond(after.postgresCpuMs - before.postgresCpuMs),
    perSecond(busiest?.cpuMs ?? 0),
    ((busiest?.residentBytes ?? 0) / 1e6).toFixed(0),
    perSecond(after.followersCpuMs - before.followersCpuMs),
  ]
}

async function read({ nodes, monitor, server }: Stage, crowd: Crowd) {
  const followers = await Promise.all(crowd.pids.map(usageOf))
  return {
    atMs: systemClock.monotonic(),
    controlPlanes: new Map(
      await Promise.all(nodes.map(async ({ pid }) => [pid, await usageOf(pid)] as const)),
    ),
    followersCpuMs: followers.reduce((sum, { cpuMs }) => sum + cpuMs, 0),
    transactions: await monitor.transactions(),
    postgresCpuMs: await monitor.cpuMs(server.dir),
  }
}
