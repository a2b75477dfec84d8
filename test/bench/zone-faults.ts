// Errors and response times with and without `prefer-same-zone`, while a zone fails without health checks.
import { Agent, request, type ServerResponse } from 'node:http'
import { CleanupStack } from '../../src/base/cleanup-stack.ts'
import { systemClock as clock } from '../../src/base/clock.ts'
import { Upstream } from '../../src/testing/upstream.ts'
import { markdownTable, mean } from '../support/measure.ts'
import { NodeGroup } from '../support/node/node-group.ts'
import { applyToAll } from '../support/node/remote-planes.ts'
import type { BenchOptions } from './bench.ts'

interface Scenario {
  readonly title: string
  readonly fault?: (response: ServerResponse) => void
  readonly isEverywhere?: boolean
  readonly algorithm?: string
  /** The client gives up after this time, and tries once more. */
  readonly patienceMs?: number
}

const fails = (response: ServerResponse) => response.writeHead(503).end()
const hangs = () => {}
const isSlow = (response: ServerResponse) => clock.after(800, () => response.end())

const scenarios: readonly Scenario[] = [
  { title: 'Healthy' },
  { title: 'Near answers 503', fault: fails },
  { title: 'Near hangs', fault: hangs },
  { title: 'Near hangs, client retries after 300 ms', fault: hangs, patienceMs: 300 },
  { title: 'Near takes 800 ms, `latency`', fault: isSlow, algorithm: 'latency' },
  { title: 'Near takes 800 ms, `least-connections`', fault: isSlow, algorithm: 'least-connections' },
  { title: 'All answer 503', fault: fails, isEverywhere: true },
  { title: 'All take 800 ms', fault: isSlow, isEverywhere: true },
]

const healthyMs = { near: 10, far: 30 }
/** Times since the start. The table evaluates the requests between `settled` and `recovery`. */
const fullSchedule = { fault: 15_000, settled: 20_000, recovery: 40_000, end: 100_000, intervalMs: 10 }
/** A cold node on a busy machine would let a burst time out, and mistake a healthy zone for a failing one. */
const toySchedule = { fault: 100, settled: 200, recovery: 400, end: 500, intervalMs: 100 }
type Schedule = typeof fullSchedule

/** An upstream with its route, and the records of its requests. Each `at` is a moment of the schedule. */
interface Pool {
  readonly name: string
  readonly scenario: Scenario
  readonly tags: string[]
  readonly results: { at: number; ms: number; isServed: boolean }[]
  readonly arrivals: { at: number; isFar: boolean }[]
}

export async function bench({ toy }: BenchOptions): Promise<string> {
  const schedule = toy ? toySchedule : fullSchedule
  const pairs = scenarios.map((scenario, i) => {
    const poolOf = (name: string, tags: string[]): Pool => ({
      name,
      scenario,
      tags,
      results: [],
      arrivals: [],
    })
    return [poolOf(`tagged-${i}`, ['prefer-same-zone']), poolOf(`even-${i}`, [])] as const
  })
  const pools = pairs.flat()
  const resources = new CleanupStack()
  try {
    const targets = await startServers(pools, schedule, resources)
    const group = await NodeGroup.make()
    resources.use('nodes', { stop: () => group.remove() })
    const node = await group.start({ zone: 'near', workers: 4 })
    await applyToAll(node, {
      upstreams: pools.map(({ name, tags, scenario: { algorithm = 'round-robin' } }) => ({
        name,
        tags,
        algorithm,
        targets,
      })),
      services: pools.map(({ name }) => ({
        name,
        host: name,
        read_timeout: 1000,
        routes: [{ name, paths: [`/${name}`], strip_path: false }],
      })),
    })
    await load(node.proxy, pools, schedule)
  } finally {
    await resources.release()
  }
  return markdownTable([
    [
      'Case',
      'Cross',
      'Errors, with / without the tag',
      'Mean, with ÷ without',
      'Last crossing after the recovery',
    ],
    ...pairs.map(([tagged, even]) => rowOf(tagged, even, schedule)),
  ])
}

/** Returns the targets of four servers in each zone. */
function startServers(pools: readonly Pool[], schedule: Schedule, resources: CleanupStack) {
  const startOne = async (zone: 'near' | 'far') => {
    const server = resources.use('server', await new Upstream().start())
    server.answer = ({ url = '' }, response) => {
      const [, name, moment] = url.split('/')
      const { scenario, arrivals } = pools.find((pool) => pool.name === name) as Pool
      const at = Number(moment)
      arrivals.push({ at, isFar: zone === 'far' })
      const isHit =
        at >= schedule.fault && at < schedule.recovery && (zone === 'near' || scenario.isEverywhere)
      if (isHit && scenario.fault) scenario.fault(response)
      else clock.after(healthyMs[zone], () => response.end())
    }
    return { target: new URL(server.url).host, tags: [`zone:${zone}`] }
  }
  return Promise.all(Array.from({ length: 8 }, (_, i) => startOne(i < 4 ? 'near' : 'far')))
}

/** Each pool gets a request in each interval, whether earlier ones have ended or not. */
async function load(proxy: string, pools: readonly Pool[], { end, intervalMs }: Schedule): Promise<void> {
  const agent = new Agent({ keepAlive: true, scheduling: 'fifo' })
  const call = async ({ name, results, scenario: { patienceMs } }: Pool, at: number) => {
    const sentAt = clock.monotonic()
    const send = () => post(`${proxy}/${name}/${at}`, agent, patienceMs)
    const isServed = (await send()) || (patienceMs !== undefined && (await send()))
    results.push({ at, ms: clock.monotonic() - sentAt, isServed })
  }
  const calls: Promise<void>[] = []
  const start = clock.monotonic()
  for (let at = 0; at < end; at += intervalMs) {
    await clock.sleep(Math.max(0, start + at - clock.monotonic()))
    calls.push(...pools.map((pool) => call(pool, at)))
  }
  await Promise.all(calls)
  agent.destroy()
}

/** Returns true for a 200. The node does not repeat a POST, so no retry hides a failure. */
function post(url: string, agent: Agent, patienceMs: number | undefined): Promise<boolean> {
  const signal = patienceMs ? AbortSignal.timeout(patienceMs) : undefined
  return new Promise((resolve) => {
    request(url, { method: 'POST', agent, signal }, (response) =>
      resolve(response.resume().statusCode === 200),
    )
      .on('error', () => resolve(false))
      .end()
  })
}

function rowOf(tagged: Pool, even: Pool, { settled, recovery }: Schedule): string[] {
  const isJudged = ({ at }: { at: number }) => at >= settled && at < recovery
  const percent = (facts: boolean[]) => `${(100 * mean(facts.map(Number))).toFixed(1)} %`
  const errorsOf = ({ results }: Pool) => percent(results.filter(isJudged).map(({ isServed }) => !isServed))
  const meanOf = ({ results }: Pool) => mean(results.filter(isJudged).map(({ ms }) => ms))
  const last = tagged.arrivals.findLast(({ isFar }) => isFar)
  return [
    tagged.scenario.title,
    percent(tagged.arrivals.filter(isJudged).map(({ isFar }) => isFar)),
    `${errorsOf(tagged)} / ${errorsOf(even)}`,
    `${meanOf(tagged).toFixed(0)} ÷ ${meanOf(even).toFixed(0)} ms = ${(meanOf(tagged) / meanOf(even)).toFixed(2)}`,
    last ? `${(Math.max(0, last.at - recovery) / 1000).toFixed(1)} s` : 'none in the whole run',
  ]
}
