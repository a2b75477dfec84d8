// `troop end-requests`: terminates the open requests of a consumer or a route on all nodes.

import { defineFeature } from '../../node/steps/feature.ts'
import type { FeaturePart } from '../../node/steps/feature-part.ts'
import { endEverywhere, endRequestsHandlers } from './request-ender.ts'
import type { EndRequests } from './routes.ts'
import { endRequestsRoute } from './routes.ts'

export const endRequests = defineFeature(({ agent, workers, services: { clock } }): FeaturePart => {
  const end: EndRequests = (owner, limitMs) => endEverywhere(agent, clock, owner, limitMs)
  return {
    answers: endRequestsHandlers(agent, workers),
    routes: ({ store, changeLog, logger }) =>
      changeLog ? [endRequestsRoute({ store, changeLog, logger, endRequests: end })] : [],
  }
})
