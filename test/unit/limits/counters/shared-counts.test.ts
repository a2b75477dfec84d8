// The guarantees of all shared counters, for random clusters, clients and faults on simulated time.
import { expect } from 'chai'
import fc from 'fast-check'
import type { Phases, Refusal } from '../../../../src/plugins/api/plugin.ts'
import type { ShippedPlugin } from '../../../../src/plugins/api/shipped.ts'
import { rateLimiting } from '../../../../src/plugins/shipped/rate-limiting/rate-limiting.ts'
import { rateLimitingAdvanced } from '../../../../src/plugins/shipped/rate-limiting-advanced/rate-limiting-advanced.ts'
import { responseRatelimiting } from '../../../../src/plugins/shipped/response-ratelimiting/response-ratelimiting.ts'
import {
  CountingCluster,
  type Fault,
  type Path,
  seededFractions,
} from '../../../support/limits/counting-cluster.ts'
import { itHolds } from '../../../support/property.ts'

/** The traffic passes the end of a minute, but not that of its hour. */
const startsAt = Date.parse('2024-01-15T12:34:54Z')
const trafficMs = 12_000
const hour = { from: Date.parse('2024-01-15T12:00:00Z'), to: Date.parse('2024-01-15T13:00:00Z') }

/** Each plugin has this limit in a short window, and one for the hour that no client reaches. */
const limit = 6

interface Limiter {
  readonly plugin: ShippedPlugin
  readonly windowMs: number
  readonly config: object
  readonly slides?: boolean
}

const advanced = (window_type: string, more = {}): Limiter => ({
  plugin: rateLimitingAdvanced,
  windowMs: 2000,
  config: { limit: [limit, 1e6], window_size: [2, 3600], identifier: 'ip', window_type, ...more },
  slides: window_type === 'sliding',
})
const limiters = {
  seconds: { plugin: rateLimiting, windowMs: 1000, config: { second: limit, hour: 1e6 } },
  minutes: { plugin: rateLimiting, windowMs: 60_000, config: { minute: limit, hour: 1e6 } },
  fixed: advanced('fixed'),
  sliding: advanced('sliding'),
  lenient: advanced('sliding', { disable_penalty: true }),
  usage: {
    plugin: responseRatelimiting,
    windowMs: 1000,
    config: { limits: { video: { second: limit, hour: 1e6 } }, block_on_first_violation: true },
  },
} satisfies Record<string, Limiter>
type Kind = keyof typeof limiters

/** Clients send bursts, often just before or after the end of a second. */
const bursts = fc.array(
  fc.record({
    second: fc.nat(trafficMs / 1000 - 1),
    ms: fc.oneof(fc.nat(999), fc.constantFrom(0, 1, 985, 999)),
    size: fc.integer({ min: 1, max: limit }),
  }),
  { minLength: 10, maxLength: 40 },
)
const faults = fc.array(
  fc
    .tuple(fc.constantFrom('slow', 'hangs', 'away', 'lossy'), fc.nat(trafficMs), fc.nat(8000))
    .map(([kind, ms, lengthMs]): Fault => ({ kind, from: startsAt + ms, to: startsAt + ms + lengthMs })),
  { maxLength: 3 },
)
const fields = {
  kind: fc.constantFrom(...(Object.keys(limiters) as Kind[])),
  paths: fc.oneof(
    fc.array(fc.constantFrom<Path>('postgres', 'data plane'), { minLength: 1, maxLength: 3 }),
    fc.array(fc.constant<Path>('redis'), { minLength: 1, maxLength: 3 }),
  ),
  workers: fc.integer({ min: 1, max: 2 }),
  syncRate: fc.constantFrom(0, 0, 0.1, 1, 5),
  isTolerant: fc.boolean(),
  bursts,
  faults,
  seed: fc.integer({ min: 1, max: 2 ** 30 }),
}
const scenarios = fc.record(fields)
type Scenario = typeof scenarios extends fc.Arbitrary<infer T> ? T : never

interface Exchange {
  readonly at: number
  /** The time of the response. */
  endedAt?: number
  status?: number
}

function timesOf({ bursts }: Scenario): number[] {
  return bursts
    .flatMap(({ second, ms, size }) => Array.from({ length: size }, () => startsAt + second * 1000 + ms))
    .sort((a, b) => a - b)
}

function windowOf({ kind }: Scenario, at: number): number {
  return at - (at % limiters[kind].windowMs)
}

/** Leaves out the requests that would exceed the limit. */
function withinLimit(scenario: Scenario): number[] {
  const { windowMs, slides }: Limiter = limiters[scenario.kind]
  const kept: number[] = []
  for (const at of timesOf(scenario)) {
    const from = slides ? at - windowMs : windowOf(scenario, at)
    if (kept.filter((earlier) => earlier >= from).length < limit) kept.push(at)
  }
  return kept
}

/** Sends one client's requests to random workers, and returns once all faults are long over. */
async function play(scenario: Scenario, times: readonly number[]) {
  const { kind, paths, workers, syncRate, isTolerant } = scenario
  const chance = seededFractions(scenario.seed)
  const cluster = new CountingCluster(startsAt - 1, scenario.faults, chance)
  const { clock } = cluster
  const { plugin, config: limits } = limiters[kind]
  const shared = { policy: 'cluster', strategy: 'cluster', fault_tolerant: isTolerant, sync_rate: syncRate }
  const config = { ...limits, ...shared }
  const opened = paths.flatMap((path) => cluster.addNode(path, workers, syncRate * 1000)).map(plugin.open)
  const exchanges = times.map((at): Exchange => ({ at }))
  for (const exchange of exchanges)
    clock.after(exchange.at - clock.now(), async () => {
      exchange.status = await send(opened[Math.floor(chance() * opened.length)] as Phases, config)
      exchange.endedAt = clock.now()
    })
  await cluster.runUntil(startsAt + trafficMs + 30_000)
  expect(exchanges.filter(({ status = 0 }) => ![200, 429, 500].includes(status))).deep.equal([])
  return { cluster, exchanges }
}

async function send(phases: Phases, config: object): Promise<number> {
  const headers = { set() {}, remove() {}, get: () => 'video=1', all: () => ['video=1'] }
  const request = { clientAddress: '192.0.2.1', headers } as never
  const tools = { plugin: { id: 'limit' }, once: (_: string, make: () => unknown) => make() } as never
  try {
    await phases.access?.(request, config as never, tools)
  } catch (error) {
    return (error as Refusal).answer?.status ?? 0
  }
  phases.headers?.({ headers } as never, config as never, request)
  return 200
}

describe('shared counts', () => {
  itHolds('never reject a client that keeps to its limit', 400, (numRuns) =>
    fc.assert(
      fc.asyncProperty(scenarios, async (scenario) => {
        const { exchanges } = await play(scenario, withinLimit(scenario))
        // A usage counts when its response comes, so a slow store can delay that of a client into one window.
        const usedBefore = ({ at, endedAt = 0 }: Exchange) =>
          exchanges.filter(
            (other) =>
              other.status === 200 &&
              Number(other.endedAt) <= endedAt &&
              windowOf(scenario, Number(other.endedAt)) === windowOf(scenario, at),
          ).length
        const refused = exchanges.filter(({ status }) => status === 429)
        expect(refused.filter((one) => scenario.kind !== 'usage' || usedBefore(one) < limit)).deep.equal([])
      }),
      { numRuns, seed: 1 },
    ),
  )

  itHolds('admit exactly the limit of a fixed window, without faults and sync_rate', 200, (numRuns) => {
    const kind = fc.constantFrom<Kind>('seconds', 'minutes', 'fixed')
    return fc.assert(
      fc.asyncProperty(
        fc.record({ ...fields, kind, syncRate: fc.constant(0), faults: fc.constant<Fault[]>([]) }),
        async (scenario) => {
          const { exchanges } = await play(scenario, timesOf(scenario))
          for (const sent of Map.groupBy(exchanges, ({ at }) => windowOf(scenario, at)).values())
            expect(sent.filter(({ status }) => status === 200)).length(Math.min(limit, sent.length))
        },
      ),
      { numRuns, seed: 2 },
    )
  })

  itHolds(
    'admit the full limit in a first sliding window, although rejected requests count too',
    200,
    (numRuns) => {
      const healthy = {
        kind: fc.constant<Kind>('sliding'),
        syncRate: fc.constant(0),
        faults: fc.constant<Fault[]>([]),
      }
      return fc.assert(
        fc.asyncProperty(fc.record({ ...fields, ...healthy }), async (scenario) => {
          const times = Array.from({ length: 10 * limit }, (_, i) => startsAt + i)
          const { exchanges } = await play(scenario, times)
          expect(exchanges.filter(({ status }) => status === 200)).length(limit)
        }),
        { numRuns, seed: 4 },
      )
    },
  )

  itHolds('have all served requests in the store once it is reachable again, and no others', 400, (numRuns) =>
    fc.assert(
      fc.asyncProperty(scenarios, async (scenario) => {
        const { cluster, exchanges } = await play(scenario, timesOf(scenario))
        const { store, lost } = cluster
        const seconds = limiters[scenario.kind].plugin === rateLimitingAdvanced ? 3600 : 'hour'
        const stored = store.sum(store.identifiers[0] ?? '', hour.from, hour.to, seconds)
        const served = exchanges.filter(({ status }) => status === 200).length
        // If the reply is lost, a node cannot know whether the store has granted a request, or rejected it.
        const unanswered = lost.reduce((sum, { wanted }) => sum + wanted, 0)
        expect(stored).within(served - unanswered, served + unanswered)
        expect(stored).most(exchanges.length)
      }),
      { numRuns, seed: 3 },
    ),
  )
})
