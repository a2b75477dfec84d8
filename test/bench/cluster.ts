// How long a cluster of real nodes takes to propagate a change, and to detect a failed node. The nodes,
// their Postgres and the clients share one machine.
import { availableParallelism, loadavg } from 'node:os'
import { durable, testServer } from '../support/datastore/postgres.ts'
import { inMs, median, p50p99, table } from '../support/measure.ts'
import type { BenchOptions } from './bench.ts'
import { timeDetection } from './cluster/detection.ts'
import { type Fleet, type FleetOptions, withFleet } from './cluster/fleet.ts'
import { type ServingOptions, timeServing } from './cluster/serving.ts'
import { timeWrites } from './cluster/writes.ts'

interface Plan {
  readonly sizes: readonly number[]
  /** The number of repetitions of each measurement. */
  readonly writes: number
  readonly pulls: number
  readonly faults: number
  /** The pause between two injected faults. */
  readonly calmMs: number
  /** The cluster sizes, and the measurements for each size. */
  readonly fleets: readonly (Omit<FleetOptions, 'size'> & { readonly sections: readonly Section[] })[]
}

type Section = (fleet: Fleet, plan: Plan, results: Results) => Promise<void>

/** The tables, each with its header row. */
class Results {
  readonly #report: (line: string) => void
  readonly #tables = {
    answers: {
      title: 'Milliseconds from a write to its answer',
      rows: ['nodes,commit p50,p99,no wait p50,p99,all p50,p99,no wait/commit,all/commit,partial'.split(',')],
    },
    served: {
      title: 'Milliseconds from a write to its answer, and until all other nodes serve it',
      rows: ['nodes,answered p50,p99,served by all p50,p99,stale'.split(',')],
    },
    ways: {
      title: 'Milliseconds from the answer until other nodes serve it, by one way alone',
      rows: ['nodes,way,answered p50,on one p50,p99,on all p50,p99'.split(',')],
    },
    members: {
      title: 'Milliseconds until other nodes know',
      rows: ['nodes,what,by one p50,p99,by all p50,p99,false alarms'.split(',')],
    },
  }

  constructor(report: (line: string) => void) {
    this.#report = report
  }

  add(name: 'answers' | 'served' | 'ways' | 'members', fleet: Fleet, ...cells: string[]): void {
    const row = [String(fleet.nodes.length), ...cells]
    this.#tables[name].rows.push(row)
    this.#report(`${name}  ${row.join('  ')}`)
  }

  toString(): string {
    return Object.values(this.#tables)
      .map(({ title, rows }) => `${title}\n\n${table(rows)}`)
      .join('\n\n')
  }
}

const full: Plan = {
  sizes: [3, 10, 30],
  writes: 200,
  pulls: 30,
  faults: 20,
  calmMs: 3000,
  fleets: [
    { sections: [timeWriteResponses, timeServed, timeMembers] },
    // Nodes do not poll the change log, so they read it only when they are notified.
    { settings: { heartbeat_interval: '1h' }, sections: [timePushed] },
    // Probes would reveal which node is ahead, so the first node to pull would speed up the others.
    { apart: true, sections: [timeNotified, timePulled] },
  ],
}
const toySize: Plan = {
  sizes: [2],
  writes: 3,
  pulls: 1,
  faults: 1,
  calmMs: 500,
  fleets: [{ sections: [timeWriteResponses, timeServed, timeNotified, timePushed, timePulled, timeMembers] }],
}

/** Some ten minutes instead of most of an hour. */
const quickly: Plan = { ...full, writes: 60, pulls: 8, faults: 4 }

export async function bench({ toy, quick, nodes, report = () => {} }: BenchOptions): Promise<string> {
  const all = toy ? toySize : quick ? quickly : full
  const plan = nodes === undefined ? all : { ...all, sizes: [nodes] }
  const machine = `${availableParallelism()} cores, load ${loadavg()[0]?.toFixed(1)} before it began`
  const results = new Results(report)
  const server = await testServer(durable)
  try {
    for (const size of plan.sizes) {
      for (const { sections, ...options } of plan.fleets) {
        await withFleet(server, { size, ...options }, async (fleet) => {
          for (const section of sections) await section(fleet, plan, results)
        })
      }
    }
    return `${machine}\n\n${results}`
  } finally {
    await server.remove()
  }
}

async function timeWriteResponses(fleet: Fleet, { writes }: Plan, results: Results): Promise<void> {
  const { commit, none, all, incomplete } = await timeWrites(fleet, writes)
  const ratio = (times: readonly number[]) => (median(times) / median(commit)).toFixed(2)
  const times = [...p50p99(commit), ...p50p99(none), ...p50p99(all)]
  results.add('answers', fleet, ...times, ratio(none), ratio(all), String(incomplete))
}

async function timeServed(fleet: Fleet, { writes }: Plan, results: Results): Promise<void> {
  const changes = await timeServing(fleet, { rounds: writes, way: 'all' })
  const answered = changes.map(({ sentMs, answeredMs }) => answeredMs - sentMs)
  const served = changes.map(({ sentMs, seenMs }) => Math.max(...seenMs) - sentMs)
  const stale = changes.reduce((sum, change) => sum + change.stale, 0)
  results.add('served', fleet, ...p50p99(answered), ...p50p99(served), String(stale))
}

function timeNotified(fleet: Fleet, { writes }: Plan, results: Results): Promise<void> {
  return timeWriteMode(fleet, 'notify', { way: 'commit', rounds: writes }, results)
}

async function timePushed(fleet: Fleet, { writes }: Plan, results: Results): Promise<void> {
  await fleet.silence()
  await timeWriteMode(fleet, 'push', { way: 'none', rounds: writes }, results)
}

async function timePulled(fleet: Fleet, { pulls }: Plan, results: Results): Promise<void> {
  await fleet.silence()
  // Propagation takes up to a second. If nodes were polled without a pause, they would do nothing else.
  await timeWriteMode(fleet, 'pull', { way: 'commit', rounds: pulls, pauseMs: 2 }, results)
}

async function timeWriteMode(
  fleet: Fleet,
  name: string,
  options: ServingOptions,
  results: Results,
): Promise<void> {
  const changes = await timeServing(fleet, options)
  const answered = changes.map(({ sentMs, answeredMs }) => answeredMs - sentMs)
  const one = changes.flatMap(({ answeredMs, seenMs }) => seenMs.map((at) => at - answeredMs))
  const all = changes.map(({ answeredMs, seenMs }) => Math.max(...seenMs) - answeredMs)
  results.add('ways', fleet, name, inMs(median(answered)), ...p50p99(one), ...p50p99(all))
}

async function timeMembers(fleet: Fleet, { faults, calmMs }: Plan, results: Results): Promise<void> {
  results.add('members', fleet, 'start', '', '', '', '', String(fleet.takeAlarms()))
  for (const fault of ['SIGKILL', 'SIGSTOP'] as const) {
    const { failedMs, backMs, falseAlarms } = await timeDetection(fleet, fault, { rounds: faults, calmMs })
    const revival = fault === 'SIGKILL' ? 'joined again' : 'SIGCONT'
    results.add('members', fleet, fault, ...firstAndLast(failedMs), String(falseAlarms))
    results.add('members', fleet, revival, ...firstAndLast(backMs), '')
  }
}

/** Returns four table cells: when the first and when the last of the other nodes detected the change. */
function firstAndLast(rounds: readonly (readonly number[])[]): readonly string[] {
  const first = rounds.map((times) => Math.min(...times))
  const last = rounds.map((times) => Math.max(...times))
  return [...p50p99(first), ...p50p99(last)]
}
