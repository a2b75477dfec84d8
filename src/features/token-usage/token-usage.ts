// Reads and corrects the usage that ai-budget has counted. Workers answer, since they reach the counters.
import { z } from 'zod'
import { deliveryOf, Question } from '../../cluster/question.ts'
import { askTrafficNode } from '../../cluster/traffic-nodes.ts'
import { gatewayTables } from '../../model/stored.ts'
import { defineFeature } from '../../node/steps/feature.ts'
import type { FeaturePart } from '../../node/steps/feature-part.ts'
import type { PeriodUsages } from '../../plugins/api/token-usage.ts'
import { takesTraffic } from '../../settings/roles.ts'
import { correctSharedUsage } from './correction.ts'
import { type AskUsage, usageRoutes } from './routes.ts'
import { periodUsages, usageCorrection } from './schemas.ts'

const params = z.object({ plugin: z.string(), caller: z.string(), correction: usageCorrection.optional() })

type Asked = z.output<typeof params>

/** A node without a proxy answers with no periods. */
const question = new Question('token-usage', params, periodUsages)

/** A correction takes three round trips to the counters. */
const workerCall = { limitMs: 20_000, act: 'reach the counters' }

export const tokenUsage = defineFeature(({ setup, agent, workers }): FeaturePart => {
  const { cluster } = agent
  const hasProxy = takesTraffic(setup.config)

  const askHere = async ({ plugin, ...asked }: Asked) => {
    const row = await agent.store.read(gatewayTables.plugins, { id: plugin })
    return row && workers.callOne('tokenUsage', [row, asked], workerCall)
  }

  /** A control plane may not reach Redis. Only one node is asked for a correction, which is a difference. */
  const askOne = async (asked: Asked) => {
    const told = hasProxy ? undefined : await askTrafficNode(cluster, question, withoutCorrection(asked))
    if (!told || !hasCounts(told.answer)) return askHere(asked)
    if (!asked.correction) return told.answer
    return (await question.ask(cluster, asked, { only: ({ name }) => name === told.node })).get(told.node)
  }

  const ask: AskUsage = async (asked, isLocal) => {
    if (isLocal) {
      const answers = await question.ask(cluster, asked)
      const nodes = [...answers].flatMap(([node, usage]) =>
        usage && hasCounts(usage) ? [[node, usage]] : [],
      )
      return { usage: { nodes: Object.fromEntries(nodes) }, delivery: deliveryOf(answers) }
    }
    if (!asked.correction) {
      const periods = await askOne(asked)
      return periods ? { usage: { periods }, delivery: undefined } : undefined
    }
    const corrected = await correctSharedUsage(
      () => askOne(asked),
      () => question.ask(cluster, withoutCorrection(asked)),
    )
    return corrected && { usage: { periods: corrected.periods }, delivery: corrected.delivery }
  }

  return {
    answers: question.answerWith((asked) => (hasProxy ? askHere(asked) : {})),
    routes: ({ store, logger }) => usageRoutes({ store, logger, ask }),
  }
})

function withoutCorrection({ plugin, caller }: Asked): Asked {
  return { plugin, caller }
}

function hasCounts(usages: PeriodUsages): boolean {
  return Object.keys(usages).length > 0
}
