// After an adjustment, every confirmed node judges the caller by the adjusted count. A count is held in each
// store, in a worker's pending and cached counts for each configuration, in the node's records, and in the
// main thread's used-up limits. The rounds of the adjustment and all of these, except the store, are real.
import { expect } from 'chai'
import fc from 'fast-check'
import { correctSharedUsage, mergeReports } from '../../../../src/features/limit-usage/correction.ts'
import type { UsageRequest } from '../../../../src/model/limit-usage.ts'
import type { CounterStore } from '../../../../src/plugins/api/correcting.ts'
import type { NodeHost } from '../../../../src/plugins/api/node-host.ts'
import { periodCounter, reportUsage, windowCounter } from '../../../../src/plugins/kit/limits/caller-usage.ts'
import { withKnownCounts } from '../../../../src/plugins/kit/limits/known-counting.ts'
import {
  CountingCluster,
  type Fault,
  type Path,
  seededFractions,
} from '../../../support/limits/counting-cluster.ts'
import { ModelStore } from '../../../support/limits/model-store.ts'
import { itHolds } from '../../../support/property.ts'

const startsAt = Date.parse('2024-01-15T12:00:00Z')
const quota = fc.integer({ min: 2, max: 12 })

const runs = fc.record({
  path: fc.constantFrom<Path>('postgres', 'data plane', 'redis', 'redis'),
  shape: fc.constantFrom('periods', 'fixed', 'sliding'),
  /** The index of each node's Redis server. */
  storeOfNode: fc.array(fc.nat(2), { minLength: 1, maxLength: 4 }),
  workers: fc.integer({ min: 1, max: 3 }),
  /** The limits of two configurations that share the counter. The adjustment goes through the first. */
  limits: fc.tuple(quota, quota),
  hasSyncRate: fc.boolean(),
  adjustments: fc.array(
    fc.record({
      requests: fc.nat(30),
      faultBefore: fc.constantFrom(undefined, 'away', 'lossy'),
      /** The longer pause outlasts a cached count. */
      pauseMs: fc.constantFrom(0, 1500),
      spent: fc.nat(12),
      isStoreAwayAfter: fc.boolean(),
    }),
    { minLength: 1, maxLength: 3 },
  ),
  seed: fc.integer({ min: 1, max: 2 ** 30 }),
})
type Run = typeof runs extends fc.Arbitrary<infer T> ? T : never

/** Only the main thread still knows that the second configuration's limit was used up. */
const usedUpElsewhere: Run = {
  path: 'postgres',
  shape: 'periods',
  storeOfNode: [0],
  workers: 1,
  limits: [12, 2],
  hasSyncRate: false,
  adjustments: [{ requests: 10, faultBefore: undefined, pauseMs: 1500, spent: 0, isStoreAwayAfter: true }],
  seed: 1,
}

function workerOf(host: NodeHost, { shape, limits, hasSyncRate }: Run) {
  const [tolerant, exact] = [true, false].map(
    (isTolerant) => withKnownCounts(host, host.counters.cluster, isTolerant) as CounterStore,
  ) as [CounterStore, CounterStore]
  const askOf = (day: number) => ({ table: 'table', api: 'api', identifier: 'ada', limits: { day } })
  const windowsOf = (limit: number) => ({
    key: 'ada',
    slides: shape === 'sliding',
    windows: [{ seconds: 86_400, limit }],
  })
  const counter =
    shape === 'periods'
      ? periodCounter(exact, askOf(limits[0]), host.clock)
      : windowCounter(exact, windowsOf(limits[0]), host.clock)
  return {
    report: (request: Omit<UsageRequest, 'caller'>) => reportUsage([counter], { caller: 'ada', ...request }),
    async take(limit: number) {
      const decision =
        shape === 'periods'
          ? tolerant.take({ ...askOf(limit), ahead: hasSyncRate })
          : tolerant.takeWindows({ ...windowsOf(limit), ahead: hasSyncRate })
      return (await decision).counted
    },
  }
}

async function expectAdjusted(run: Run) {
  const { path, limits } = run
  const chance = seededFractions(run.seed)
  const pick = <T>(items: readonly T[]) => items[Math.floor(chance() * items.length)] as T
  const faults: Fault[] = []
  const cluster = new CountingCluster(startsAt, faults, chance)
  const redisServers = [new ModelStore(), new ModelStore(), new ModelStore()]
  const nodes = run.storeOfNode.map((i, number) => {
    const store = path === 'redis' ? (redisServers[i] as ModelStore) : cluster.store
    const hosts = cluster.addNode(path, run.workers, run.hasSyncRate ? 60_000 : undefined, store)
    return { name: `node ${number}`, store, workers: hosts.map((host) => workerOf(host, run)) }
  })
  const stores = [...new Set(nodes.map(({ store }) => store))]
  const storedIn = (store: ModelStore) =>
    store.sum('ada', 0, Number.POSITIVE_INFINITY, run.shape === 'periods' ? 'day' : 86_400)
  /** Lets no more time pass than the work takes, so that nothing cached expires. */
  const complete = async <T>(work: Promise<T>) => {
    let isDone = false
    const result = work.finally(() => {
      isDone = true
    })
    await new Promise(setImmediate)
    while (!isDone) await cluster.runUntil(cluster.clock.now() + Math.min(cluster.clock.idleMs, 20))
    return result
  }
  const queryAllWorkers = async (request: Omit<UsageRequest, 'caller'> | undefined) => {
    const replies = nodes.map(async ({ name, workers }) => {
      const reports = await Promise.all(workers.map((one) => one.report({ ...request, refreshes: true })))
      const isComplete = reports.every((report) => report !== undefined)
      return [name, isComplete ? mergeReports(reports) : undefined] as const
    })
    return new Map(await Promise.all(replies))
  }
  const during = async <T>(kind: Fault['kind'] | undefined, work: () => Promise<T>) => {
    if (kind) faults.push({ kind, from: 0, to: Number.POSITIVE_INFINITY })
    const result = await complete(work())
    faults.length = 0
    return result
  }
  const send = (length: number) =>
    Promise.all(Array.from({ length }, () => pick(pick(nodes).workers).take(pick(limits))))

  for (const { requests, faultBefore, pauseMs, spent, isStoreAwayAfter } of run.adjustments) {
    for (let sent = 0; sent < requests; sent += 10) await complete(send(Math.min(10, requests - sent)))
    if (faultBefore) await during(faultBefore, () => send(4))
    await cluster.runUntil(cluster.clock.now() + pauseMs)
    const replacedBefore = stores.map(({ replacements }) => replacements)
    const correction = { spent }
    const outcome = await complete(
      correctSharedUsage({
        correction,
        hasSingleStore: path !== 'redis',
        isNameUnverified: false,
        queryAllWorkers,
        findNodesOfStore: async () => [],
        correct: () => pick(pick(nodes).workers).report({ correction }),
      }),
    )
    expect(outcome?.delivery.lagging).deep.equal([])
    expect(stores.map(storedIn)).deep.equal(stores.map(() => spent))
    expect(stores.map(({ replacements }) => replacements - 1)).deep.equal(replacedBefore)

    // One request for each store, since another worker would learn of it only later.
    const admitted = new Map<ModelStore, boolean>()
    for (const store of stores) {
      const worker = pick(pick(nodes.filter((node) => node.store === store)).workers)
      const limit = pick(limits)
      admitted.set(store, await during(isStoreAwayAfter ? 'away' : undefined, () => worker.take(limit)))
      expect(admitted.get(store), `a request with the limit ${limit}`).equal(spent < limit)
    }
    await complete(queryAllWorkers(undefined))
    expect(stores.map(storedIn)).deep.equal(stores.map((store) => spent + Number(admitted.get(store))))
  }
}

describe('an adjustment that names no node', () => {
  itHolds('is applied once in each store, and decides the next request everywhere', 100, (numRuns) =>
    fc.assert(fc.asyncProperty(runs, expectAdjusted), { numRuns, seed: 7, examples: [[usedUpElsewhere]] }),
  )
})
