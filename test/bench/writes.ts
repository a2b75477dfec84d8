// Measures how many writes per second three nodes handle, compared with other checkouts and Kong, and what
// each write costs. README.md in this folder describes the method and the options.
import { availableParallelism, loadavg } from 'node:os'
import { resolve } from 'node:path'
import { findProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import type { BenchOptions } from './bench.ts'
import { startClusters } from './writes/clusters.ts'
import type { Load } from './writes/load.ts'
import { loadOf, loads } from './writes/loads.ts'
import { type Comparison, compare, type Plan } from './writes/rounds.ts'
import { tablesOf } from './writes/tables.ts'

const plans = {
  toy: { warmUps: 20, rounds: 1, turnMs: 0, fileRounds: 1, entities: 10, countedWrites: 10 },
  quick: { warmUps: 300, rounds: 4, turnMs: 750, fileRounds: 2, entities: 200, countedWrites: 50 },
  full: { warmUps: 1000, rounds: 6, turnMs: 2000, fileRounds: 3, entities: 2000, countedWrites: 200 },
} satisfies Record<string, Plan>

export async function bench(options: BenchOptions): Promise<string> {
  const { toy, quick, only, against = [], report = () => {} } = options
  const machine = `${availableParallelism()} cores, load ${loadavg()[0]?.toFixed(1)} before it began`
  const plan = toy ? plans.toy : quick ? plans.quick : plans.full
  const chosen = (only?.map(loadOf) ?? loads).filter(hasProgram)
  const checkouts = [...against.map((checkout) => resolve(checkout)), root]
  const strace = findProgram('strace')
  await using releases = new AsyncDisposableStack()
  const clusters = await startClusters(checkouts, findKong(options), releases)
  const comparisons: Comparison[] = []
  for (const load of chosen) comparisons.push(await compare(load, { clusters, plan, strace, report }))
  return `${machine}\n\n${tablesOf(comparisons)}`
}

function hasProgram({ program }: Load): boolean {
  return program === undefined || findProgram(program) !== undefined
}

function findKong({ peers = ['kong'] }: BenchOptions): string | undefined {
  const unknown = peers.find((name) => name !== 'kong' && name !== 'none')
  if (unknown !== undefined) throw new Error(`--peers: expected kong or none, got "${unknown}"`)
  return peers.includes('kong') ? findProgram('kong') : undefined
}
