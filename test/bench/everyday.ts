// Measures what everyday traffic costs a node with one worker, compared with Kong, nginx, HAProxy, Traefik,
// Caddy and bare Node: TLS, HTTP/2, plugins, bodies and WebSockets. README.md in this folder describes the
// method and the options.
import { mkdir, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { quietMs } from '../../src/base/threads/memory-release.ts'
import { findProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import type { BenchOptions } from './bench.ts'
import { chartOf } from './everyday/chart.ts'
import { type Lineup, nameOf } from './everyday/contenders.ts'
import { Cores } from './everyday/cores.ts'
import { type Comparison, compareCosts, type Plan } from './everyday/costs.ts'
import { type Peer, peers } from './everyday/peers.ts'
import { profileWorker } from './everyday/profile.ts'
import { type SplitStage, setUpSplitStage } from './everyday/stage.ts'
import { detailsOf, tablesOf } from './everyday/tables.ts'
import { type Traffic, trafficOf, traffics } from './everyday/traffic.ts'

const restMs = quietMs + 500

const plans = {
  toy: { starts: 1, restMs: 0, warmUps: 0, batches: 2, turnsPerBatch: 1, pacedRequests: 1 },
  quick: { starts: 1, restMs, warmUps: 50_000, batches: 6, turnsPerBatch: 35, pacedRequests: 10_000 },
  full: { starts: 3, restMs, warmUps: 50_000, batches: 3, turnsPerBatch: 56, pacedRequests: 10_000 },
} satisfies Record<string, Plan>

/** Each kind of traffic starts all proxies again. The toy run of `soak` sends the other kinds too. */
const toyTraffics = ['plugins', 'upload', 'jwt', 'events', 'tcp']

export async function bench(options: BenchOptions): Promise<string> {
  const nginx = findProgram('nginx')
  if (nginx === undefined) return 'needs nginx: nothing was measured'
  const chosen = (options.only ?? (options.toy ? toyTraffics : undefined))?.map(trafficOf) ?? traffics
  const plan = options.toy ? plans.toy : options.quick ? plans.quick : plans.full
  await using releases = new AsyncDisposableStack()
  const stage = await setUpSplitStage(nginx, new Cores(options.toy), releases)
  const result =
    options.profile === undefined
      ? await compare(stage, chosen, plan, options)
      : await profile(stage, chosen, plan, options.profile)
  return `${stage.cores.machine}\n\n${result}`
}

async function compare(stage: SplitStage, chosen: readonly Traffic[], plan: Plan, options: BenchOptions) {
  const field = lineupOf(options)
  const { chart } = options
  if (chart !== undefined) await mkdir(dirname(chart), { recursive: true })
  const comparisons: Comparison[] = []
  for (const traffic of chosen) {
    const comparison = await compareCosts(stage, field, traffic, plan)
    for (const row of detailsOf(comparison)) options.report?.(row.join('  '))
    comparisons.push(comparison)
  }
  if (chart !== undefined) await writeFile(chart, chartOf(comparisons))
  return tablesOf(comparisons)
}

async function profile(stage: SplitStage, chosen: readonly Traffic[], plan: Plan, dir: string) {
  const tables: string[] = []
  for (const traffic of chosen) {
    const path = join(resolve(dir), `${traffic.id}.cpuprofile`)
    const warmUps = plan.warmUps / (traffic.weight ?? 1)
    tables.push(await profileWorker(stage, { traffic, path, warmUps, requests: Math.max(warmUps, 1) }))
  }
  return tables.join('\n\n')
}

function lineupOf({ peers: names = Object.keys(peers), against = [] }: BenchOptions): Lineup {
  const installed = names.flatMap((name) => {
    if (name === 'none') return []
    if (!(name in peers))
      throw new Error(`--peers: expected ${Object.keys(peers).join(', ')} or none, got "${name}"`)
    const program = name === 'node' ? process.execPath : findProgram(peers[name as Peer].program ?? name)
    return program === undefined ? [] : [{ name: name as Peer, program }]
  })
  const checkouts = [...against.map((checkout) => resolve(checkout)), root]
  const nodes = checkouts.map((checkout) => ({ name: nameOf(checkout), prepare: () => ({ checkout }) }))
  return { peers: installed, nodes }
}
