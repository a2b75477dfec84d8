// POST /explain: what would happen to a request, without sending it.

import { readInput } from '../../admin/kong3/input.ts'
import { type AdminOperation, jsonResponse } from '../../admin/server/admin-operation.ts'
import { badRequest } from '../../admin/server/errors.ts'
import { send } from '../../admin/server/reply.ts'
import { isReader } from '../../admin/server/rights.ts'
import {
  type ExplainCaller,
  type RequestExplanation,
  type RequestToExplain,
  requestExplanation,
  requestToExplain,
} from '../../reports/request-explanation.ts'

/** @throws {DoesNotExist} for an unknown consumer */
export type Explain = (request: RequestToExplain & ExplainCaller) => Promise<RequestExplanation>

export function explainRoute(explain: Explain): AdminOperation {
  return {
    method: 'post',
    path: '/explain',
    summary: 'Explains which route a request matches and why, without sending or counting it',
    right: 'read',
    body: requestToExplain,
    responses: {
      200: jsonResponse('How the request would be handled', requestExplanation),
      400: 'The request is invalid',
      404: 'The consumer was not found',
    },
    async handle(ctx) {
      const { input } = await readInput(ctx)
      const { data, error } = requestToExplain.safeParse(input)
      if (!data)
        throw badRequest(error.issues.map(({ path, message }) => `${path.join('.')}: ${message}`).join('; '))
      send(ctx, 200, await explain({ ...data, isReader: isReader(ctx) }))
    },
  }
}
