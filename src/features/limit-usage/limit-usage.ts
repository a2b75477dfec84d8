// Reads and resets a caller's usage of a rate limit or token budget. Worker threads query the counter store.
import { hash } from 'node:crypto'
import { z } from 'zod'
import { deliveryOf, QueryDefinition } from '../../cluster/query-definition.ts'
import { queryTrafficNode } from '../../cluster/traffic-nodes.ts'
import type { UsageReport } from '../../model/limit-usage.ts'
import { gatewayTables } from '../../model/stored.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import type { FeaturePart } from '../../node/steps/feature-part.ts'
import { servesTraffic } from '../../settings/roles.ts'
import {
  chooseCorrector,
  correctSharedUsage,
  hasCounts,
  isUnused,
  mergeReports,
  type NodeUsages,
} from './correction.ts'
import { CorrectionLock } from './correction-lock.ts'
import { type QueryUsage, usageRoutes } from './routes.ts'
import { periodUsages, usageCorrection } from './schemas.ts'

const correctionTimes = z.array(z.number()).readonly()

const params = z.object({
  plugin: z.string(),
  caller: z.string(),
  subjects: z.record(z.string(), z.string()).optional(),
  correction: usageCorrection.optional(),
  workers: z.enum(['one', 'all']),
  repetition: z.object({ correction: usageCorrection, correctedAt: correctionTimes }).optional(),
})

type UsageParams = z.output<typeof params>

const usageReply = z.object({ periods: periodUsages, correctedAt: correctionTimes })

const usageQuery = new QueryDefinition('token-usage', params, usageReply)

const noCounts: UsageReport = { periods: {}, correctedAt: [] }

/**
 * Returns the name of the counter that identifies a store during a correction of `caller`, whose lock thus
 * covers it. No header value, path, id or address ends in a space.
 */
function probeOf(caller: string): string {
  return `troop:probe:${hash('sha256', caller).slice(0, 16)} `
}

/** A correction takes three round trips to the counters. */
const workerCall = { limitMs: 20_000, act: 'reach the counters' }

export const limitUsage = defineFeature(({ setup, agent, workers, services }): FeaturePart => {
  const { cluster } = agent
  const lock = new CorrectionLock(cluster, services)
  const hasProxy = servesTraffic(setup.config)
  /** The plugins whose counts a node without a proxy has read itself, and so could restore. */
  const readHere = new Set<string>()

  /** Returns null if a worker that was queried has not reached the counters. */
  const queryLocally = async ({ plugin, workers: workerScope, repetition, ...request }: UsageParams) => {
    const row = await agent.store.read(gatewayTables.plugins, { id: plugin })
    if (!row) return null
    if (workerScope !== 'all') return workers.callOne('callerUsage', [row, request], workerCall)
    const { results, isComplete } = await workers.callServing(
      'callerUsage',
      [row, { ...request, ...repetition, refreshes: true }],
      workerCall.limitMs,
    )
    return isComplete && results.every((report) => report !== null) ? mergeReports(results) : null
  }

  const queryLocallyAsFallback = async (usageParams: UsageParams) => {
    const report = await queryLocally(usageParams)
    if (report && !hasProxy) readHere.add(usageParams.plugin)
    return report
  }

  /** A control plane may not reach Redis, so it prefers a node that takes traffic. */
  const read = async (usageParams: UsageParams) => {
    const usage = hasProxy ? undefined : (await queryTrafficNode(cluster, usageQuery, usageParams))?.answer
    return hasCounts(usage) ? usage : queryLocallyAsFallback(usageParams)
  }

  const correct = async (usageParams: UsageParams, before: NodeUsages) => {
    const node = hasProxy ? undefined : chooseCorrector(before)
    if (!node) return queryLocallyAsFallback(usageParams)
    const replies = await usageQuery.queryAll(cluster, usageParams, { only: ({ name }) => name === node })
    return replies.get(node) ?? queryLocallyAsFallback(usageParams)
  }

  /** Writes a random count to the store, and returns the nodes that read it back. */
  const findNodesOfStore = async (counter: Omit<UsageParams, 'workers'>, before: NodeUsages) => {
    const probe = { ...counter, caller: probeOf(counter.caller) }
    const spent = 1 + Math.floor(services.random.fraction() * 2 ** 30)
    await correct({ ...probe, correction: { spent }, workers: 'one' }, before)
    const replies = await usageQuery.queryAll(cluster, { ...probe, workers: 'all' })
    return [...replies].flatMap(([node, usage]) =>
      Object.values(usage?.periods ?? {}).some((period) => period.spent === spent) ? node : [],
    )
  }

  const queryUnlocked: QueryUsage = async (request, { isLocal, hasSingleStore, isNameUnverified }) => {
    const { correction, ...counter } = request
    const usageParams = { ...request, workers: 'one' } as const
    if (isLocal) {
      const before = correction && (await usageQuery.queryAll(cluster, { ...counter, workers: 'one' }))
      const replies = await usageQuery.queryAll(cluster, usageParams)
      const nodes = [...replies].flatMap(([node, usage]) => (hasCounts(usage) ? [[node, usage.periods]] : []))
      const usage = { nodes: Object.fromEntries(nodes) }
      return { usage, delivery: deliveryOf(replies), isUnused: before && isUnused(before) }
    }
    if (!correction) {
      const report = await read(usageParams)
      return report ? { usage: { periods: report.periods } } : undefined
    }
    const corrected = await correctSharedUsage({
      correction,
      hasSingleStore,
      isNameUnverified,
      queryAllWorkers: (repetition) =>
        usageQuery.queryAll(cluster, { ...counter, repetition, workers: 'all' }),
      correct: (before) => correct(usageParams, before),
      findNodesOfStore: (before) => findNodesOfStore(counter, before),
    })
    if (!corrected) return undefined
    const { periods, ...outcome } = corrected
    return { usage: { periods }, ...outcome }
  }

  const queryUsage: QueryUsage = (request, limit) =>
    request.correction
      ? lock.hold(request.caller, limit.isAbandoned, () => queryUnlocked(request, limit))
      : queryUnlocked(request, limit)

  const usageAnswers = usageQuery.handleWith(async (usageParams) => {
    const hasRecords = hasProxy || (usageParams.workers === 'all' && readHere.has(usageParams.plugin))
    return hasRecords ? queryLocally(usageParams) : noCounts
  })

  return {
    answers: { ...usageAnswers, ...lock.answers },
    routes: ({ store, model, logger }) => usageRoutes({ store, model, logger, queryUsage }),
  }
})
