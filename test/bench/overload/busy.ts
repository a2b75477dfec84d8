// Measures how long new and keep-alive connections wait at a proxy that wrk keeps busy, far below its limits.
import { Agent } from 'node:http'
import { systemClock } from '../../../src/base/clock.ts'
import { inMs, markdownTable, mean, median } from '../../support/measure.ts'
import { timeRequest } from './probe.ts'
import type { Contender } from './proxies.ts'
import { countSuccesses } from './successes.ts'

export interface BusyPlan {
  /** The connections of wrk. */
  readonly clients: number
  /** A node compiles its code during this time. */
  readonly warmUpS: number
  readonly seconds: number
}

/** These requests begin at once. */
const groupSize = 50

export async function measureBusy(contenders: readonly Contender[], plan: BusyPlan): Promise<string> {
  const rows = [['Busy proxy', '200s/s', 'Median of kept connections, ms', 'Of new ones, ms', 'Ratio']]
  for (const contender of contenders) rows.push([contender.name, ...(await cellsOf(contender, plan))])
  return markdownTable(rows)
}

async function cellsOf(contender: Contender, { clients, warmUpS, seconds }: BusyPlan): Promise<string[]> {
  await using releases = new AsyncDisposableStack()
  const { port } = await contender.start({ connections: 4 * (clients + groupSize) }, releases)
  const agent = releases.adopt(new Agent({ keepAlive: true }), (agent) => agent.destroy())
  const timeGroup = (through: Agent | false) =>
    Promise.all(Array.from({ length: groupSize }, () => timeRequest(port, through)))
  await timeGroup(agent)
  const load = countSuccesses(port, '/healthy', clients, warmUpS + seconds)
  await systemClock.sleep(warmUpS * 1000)
  const keptMs: number[] = []
  const newMs: number[] = []
  for (const endMs = systemClock.monotonic() + seconds * 1000; systemClock.monotonic() < endMs; ) {
    keptMs.push(...(await timeGroup(agent)))
    newMs.push(...(await timeGroup(false)))
  }
  const rate = mean((await load).slice(warmUpS))
  const ratio = median(newMs) / median(keptMs)
  return [rate.toFixed(0), inMs(median(keptMs)), inMs(median(newMs)), `${ratio.toFixed(1)}×`]
}
