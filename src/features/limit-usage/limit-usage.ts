// Reads and resets a caller's usage of a rate limit or token budget. Worker threads query the counter store.
import { z } from 'zod'
import { deliveryOf, QueryDefinition } from '../../cluster/query-definition.ts'
import { queryTrafficNode } from '../../cluster/traffic-nodes.ts'
import { gatewayTables } from '../../model/stored.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import type { FeaturePart } from '../../node/steps/feature-part.ts'
import { servesTraffic } from '../../settings/roles.ts'
import { chooseCorrector, correctSharedUsage, hasCounts, type NodeUsages } from './correction.ts'
import { type AskUsage, usageRoutes } from './routes.ts'
import { periodUsages, usageCorrection } from './schemas.ts'

const params = z.object({
  plugin: z.string(),
  caller: z.string(),
  subjects: z.record(z.string(), z.string()).optional(),
  correction: usageCorrection.optional(),
  /** The workers to ask. Nodes on 0.8.0 neither send nor read it, and exchange the periods alone. */
  workers: z.enum(['one', 'all']).optional(),
})

type Asked = z.output<typeof params>

const answer = z.union([
  z.object({ periods: periodUsages }).transform(({ periods }) => ({ periods, isOutdated: false })),
  periodUsages.transform((periods) => ({ periods, isOutdated: true })),
])

/** The name dates from 0.8.0, which answers only for ai-budget. */
const question = new QueryDefinition('token-usage', params, answer)

/** A correction takes three round trips to the counters. */
const workerCall = { limitMs: 20_000, act: 'reach the counters' }

export const limitUsage = defineFeature(({ setup, agent, workers }): FeaturePart => {
  const { cluster } = agent
  const hasProxy = servesTraffic(setup.config)
  /** The plugins whose counts a node without a proxy has read itself, and so could restore. */
  const readHere = new Set<string>()

  /** Returns null if a worker that was asked has not reached the counters. */
  const askHere = async ({ plugin, workers: which, ...request }: Asked) => {
    const row = await agent.store.read(gatewayTables.plugins, { id: plugin })
    if (!row) return null
    if (which !== 'all') return workers.callOne('callerUsage', [row, request], workerCall)
    const { results, isComplete } = await workers.callServing(
      'callerUsage',
      [row, request],
      workerCall.limitMs,
    )
    return isComplete && !results.includes(null) ? (results[0] ?? {}) : null
  }

  const askInsteadOfOthers = async (asked: Asked) => {
    const periods = await askHere(asked)
    if (periods && !hasProxy) readHere.add(asked.plugin)
    return periods
  }

  /** A control plane may not reach Redis, so it prefers a node that takes traffic. */
  const read = async (asked: Asked) => {
    const usage = hasProxy ? undefined : (await queryTrafficNode(cluster, question, asked))?.answer
    return hasCounts(usage) ? usage.periods : askInsteadOfOthers(asked)
  }

  const correct = async (asked: Asked, before: NodeUsages) => {
    const node = hasProxy ? undefined : chooseCorrector(before, asked.correction ?? {})
    if (!node) return askInsteadOfOthers(asked)
    const answers = await question.queryAll(cluster, asked, { only: ({ name }) => name === node })
    // A data plane cannot correct a count in Postgres if its own control plane is on 0.8.0.
    return answers.get(node)?.periods ?? askInsteadOfOthers(asked)
  }

  const ask: AskUsage = async (request, isLocal) => {
    const asked = { ...request, workers: 'one' } as const
    if (isLocal) {
      const answers = await question.queryAll(cluster, asked)
      const nodes = [...answers].flatMap(([node, usage]) => (hasCounts(usage) ? [[node, usage.periods]] : []))
      return { usage: { nodes: Object.fromEntries(nodes) }, delivery: deliveryOf(answers) }
    }
    const { correction, ...counter } = request
    if (!correction) {
      const periods = await read(asked)
      return periods ? { usage: { periods }, delivery: undefined } : undefined
    }
    const corrected = await correctSharedUsage(
      (before) => correct(asked, before),
      () => question.queryAll(cluster, { ...counter, workers: 'all' }),
    )
    return corrected && { usage: { periods: corrected.periods }, delivery: corrected.delivery }
  }

  return {
    answers: question.handleWith(async (asked) => {
      const hasRecords = hasProxy || (asked.workers === 'all' && readHere.has(asked.plugin))
      const periods = hasRecords ? await askHere(asked) : {}
      return periods && asked.workers ? { periods } : periods
    }),
    routes: ({ store, logger }) => usageRoutes({ store, logger, ask }),
  }
})
