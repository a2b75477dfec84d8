// Measures what a request costs when its caller is not in the cache, compared with other checkouts and Kong.
// README.md in this folder describes the scenarios.
import { resolve } from 'node:path'
import { systemClock } from '../../src/base/clock.ts'
import { quietMs } from '../../src/base/threads/memory-release.ts'
import { markdownTable } from '../support/measure.ts'
import { findProgram } from '../support/programs/program.ts'
import { root } from '../support/sources.ts'
import { memoryOf } from '../support/usage.ts'
import type { BenchOptions } from './bench.ts'
import { type Gateway, type Setup, startKongGateway, startTroop } from './consumers/gateways.ts'
import { type Cost, type Load, measureInTurns, totalUsOf, warmUp } from './consumers/loads.ts'
import { uniform, zipf } from './consumers/population.ts'
import { build } from './container/installation.ts'
import { nameOf } from './everyday/contenders.ts'
import { Cores } from './everyday/cores.ts'
import { setUpStage } from './everyday/stage.ts'
import { trafficOf } from './everyday/traffic.ts'

interface Scenario extends Omit<Setup, 'upstreamPort'> {
  /** Scales with the number of callers in the table. */
  readonly detail: string
  /** The consumers that send requests. Default: all. */
  readonly active?: number
  readonly distribution: typeof uniform
  readonly atOnce: number
  readonly isAfterJoin?: true
}

interface Contender {
  readonly name: string
  readonly isTroop: boolean
  start(setup: Setup, releases: AsyncDisposableStack): Promise<Gateway>
}

interface Run {
  readonly contenders: readonly Contender[]
  readonly upstreamPort: number
  readonly plan: (typeof plans)['full']
}

const keys: Scenario = {
  detail: '',
  auth: 'key-auth',
  consumers: 100_000,
  limitMb: 512,
  hasCopy: true,
  distribution: uniform,
  atOnce: 50,
}

const scenarios: Readonly<Record<string, Scenario>> = {
  keys,
  small: { ...keys, detail: ', 256 MB', limitMb: 256 },
  million: { ...keys, consumers: 1_000_000 },
  join: { ...keys, detail: ', after a join', active: 10_000, isAfterJoin: true },
  cached: { ...keys, detail: ', all cached', consumers: 10_000, active: 100 },
  jwt: { ...keys, detail: ', jwt', auth: 'jwt' },
  oauth: { ...keys, detail: ', OAuth tokens', auth: 'oauth2' },
  skewed: { ...keys, detail: ', skewed', distribution: zipf },
  lone: { ...keys, detail: ', one at a time', atOnce: 1 },
  'no-copy': { ...keys, detail: ', no local copy', hasCopy: false },
  'lone-no-copy': { ...keys, detail: ', one at a time, no local copy', atOnce: 1, hasCopy: false },
}

/** The callers of a cached request, and the consumers of the node whose memory is measured. */
const few = 100

/** A thread releases memory after a full idle period, which can begin up to one such period late. */
const restMs = 3.2 * quietMs

const plans = {
  full: { consumersMax: 1_000_000, warmUps: 150_000, rounds: 20, turnMs: 500, joinMs: 2000, restMs },
  quick: { consumersMax: 1_000_000, warmUps: 40_000, rounds: 6, turnMs: 500, joinMs: 2000, restMs },
  toy: { consumersMax: 200, warmUps: 50, rounds: 1, turnMs: 50, joinMs: 50, restMs: 0 },
}

const head = [
  'Requests of',
  'Gateway',
  'µs, node + Postgres',
  'Cached, µs',
  '÷ cached',
  '÷ the first gateway',
  'Requests a second',
  'Copy, MB',
  'Fill, s',
]

export async function bench(options: BenchOptions): Promise<string> {
  const parts = [...Object.keys(scenarios), 'memory']
  const chosen = options.only ?? parts.filter((part) => part !== 'million' || options.long)
  const unknown = chosen.find((part) => !parts.includes(part))
  if (unknown !== undefined) throw new Error(`--only: expected ${parts.join(', ')}, got "${unknown}"`)
  const nginx = findProgram('nginx')
  if (nginx === undefined) return 'needs nginx: nothing was measured'
  const { machine } = new Cores(options.toy)
  await using releases = new AsyncDisposableStack()
  const run = {
    upstreamPort: (await setUpStage(nginx, releases)).upstreamPortOf(trafficOf('http')),
    contenders: await contendersOf(options, releases),
    plan: plans[options.toy ? 'toy' : options.quick ? 'quick' : 'full'],
  }
  const rows: string[][] = []
  for (const scenario of chosen.flatMap((part) => scenarios[part] ?? []))
    for (const row of await compareCosts(run, scenario)) {
      rows.push(row)
      options.report?.(row.join(' | '))
    }
  const costs = rows.length > 0 ? [markdownTable([head, ...rows])] : []
  const memory = chosen.includes('memory') ? [await compareMemory(run)] : []
  return [machine, ...costs, ...memory].join('\n\n')
}

async function contendersOf(
  { against = [], peers }: BenchOptions,
  releases: AsyncDisposableStack,
): Promise<Contender[]> {
  const contenders: Contender[] = []
  for (const checkout of [...against.map((path) => resolve(path)), root]) {
    const bundle = await build(checkout, releases)
    contenders.push({
      name: nameOf(checkout),
      isTroop: true,
      start: (...rest) => startTroop(bundle, ...rest),
    })
  }
  const kong = peers?.includes('none') ? undefined : findProgram('kong')
  if (kong)
    contenders.push({ name: 'Kong', isTroop: false, start: (...rest) => startKongGateway(kong, ...rest) })
  return contenders
}

async function compareCosts(run: Run, scenario: Scenario): Promise<string[][]> {
  await using releases = new AsyncDisposableStack()
  const { plan } = run
  const consumers = Math.min(scenario.consumers, plan.consumersMax)
  const active = Math.min(scenario.active ?? consumers, consumers)
  // Kong has no local copy, and a joining node does not affect it.
  const concernsKong = scenario.hasCopy && !scenario.isAfterJoin
  const contenders = run.contenders.filter(({ isTroop }) => isTroop || concernsKong)
  const [loads, cachedLoads]: [Load[], Load[]] = [[], []]
  for (const contender of contenders) {
    loads.push(await startLoad(run, contender, { ...scenario, consumers, active }, releases))
    cachedLoads.push(await startLoad(run, contender, { ...scenario, consumers: few, active: few }, releases))
  }
  // Fewer connections would take minutes to fill the caches.
  for (const load of [...loads, ...cachedLoads]) await warmUp({ ...load, atOnce: keys.atOnce }, plan.warmUps)
  const costs = scenario.isAfterJoin
    ? [...(await measureJoins(loads, plan.joinMs)), ...(await measureInTurns(cachedLoads, 4, plan.turnMs))]
    : await measureInTurns([...loads, ...cachedLoads], plan.rounds, plan.turnMs)
  return contenders.map(({ name }, i) => [
    `${active.toLocaleString('en')} callers${scenario.detail}`,
    name,
    ...costCells(costs[i] as Cost, costs[loads.length + i] as Cost, costs[0] as Cost),
    ...copyCells((loads[i] as Load).gateway),
  ])
}

async function startLoad(
  { upstreamPort }: Run,
  contender: Contender,
  scenario: Scenario,
  releases: AsyncDisposableStack,
): Promise<Load> {
  const { auth, atOnce, distribution, consumers, active = consumers } = scenario
  const gateway = await contender.start({ ...scenario, upstreamPort }, releases)
  return { gateway, auth, atOnce, nextCaller: distribution(active) }
}

async function measureJoins(loads: readonly Load[], durationMs: number): Promise<Cost[]> {
  const costs: Cost[] = []
  for (const load of loads) {
    await load.gateway.join?.()
    costs.push(...(await measureInTurns([load], 1, durationMs)))
  }
  return costs
}

function costCells(cost: Cost, cached: Cost, first: Cost): string[] {
  return [
    `${cost.nodeUs.toFixed(0)} + ${cost.postgresUs.toFixed(0)}`,
    totalUsOf(cached).toFixed(0),
    (totalUsOf(cost) / totalUsOf(cached)).toFixed(1),
    (totalUsOf(cost) / totalUsOf(first)).toFixed(2),
    cost.requestsPerS.toFixed(0),
  ]
}

function copyCells({ copy }: Gateway): string[] {
  return copy ? [(copy.bytes / 1e6).toFixed(0), (copy.fillMs / 1000).toFixed(1)] : ['–', '–']
}

async function compareMemory(run: Run): Promise<string> {
  await using releases = new AsyncDisposableStack()
  const contenders = run.contenders.filter(({ isTroop }) => isTroop)
  const loads: Load[] = []
  for (const one of contenders) loads.push(await startLoad(run, one, { ...keys, consumers: few }, releases))
  await Promise.all(loads.map((load) => warmUp(load, run.plan.warmUps)))
  await systemClock.sleep(run.plan.restMs)
  const sizes = await Promise.all(loads.map(async ({ gateway }) => (await memoryOf(gateway.pid)).anonymousMb))
  return markdownTable([
    [`A node with ${few} consumers`, 'Anonymous MB', 'More than the first'],
    ...sizes.map((mb, i) => [
      contenders[i]?.name ?? '',
      mb.toFixed(1),
      (mb - (sizes[0] as number)).toFixed(1),
    ]),
  ])
}
