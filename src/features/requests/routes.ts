// GET /cluster/requests: the requests of all nodes, live.

import { type AdminOperation, text } from '../../admin/server/admin-operation.ts'
import type { EventStreams } from '../../admin/server/event-streams.ts'
import { actorOf, knownParametersOf } from '../../admin/server/request.ts'
import { nameOfActor } from '../../base/actor.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { filterParameters, readSelection, type SelectionSources } from './request-query.ts'
import type { RequestTail, TailOptions } from './request-stream.ts'

export type OpenTail = (options: TailOptions) => RequestTail

interface RequestsOptions extends SelectionSources {
  readonly openTail: OpenTail
  readonly streams: EventStreams
  readonly logger: Logger
}

export function requestsRoute(options: RequestsOptions): AdminOperation {
  return {
    method: 'get',
    path: '/cluster/requests',
    summary: 'The requests of all nodes, as they end',
    // Paths can hold secrets.
    right: 'admin',
    parameters: filterParameters,
    responses: {
      200: {
        description: 'A stream of the events `request`, `ready`, `gap` and `node` that does not end',
        content: { 'text/event-stream': text },
      },
      400: 'A parameter is unknown or wrong',
      404: 'A name is unknown',
      503: 'Too many streams are open, or a name cannot be looked up',
    },
    async handle(ctx) {
      const given = await knownParametersOf(ctx, filterParameters)
      const selection = await readSelection(ctx, given, options)
      if (ctx.method === 'HEAD') {
        ctx.status = 200
        ctx.type = 'text/event-stream'
        return
      }
      options.streams.openRequests({
        response: ctx.res,
        client: ctx.ip,
        openTail: (onEvent) => options.openTail({ ...selection, onEvent }),
      })
      ctx.respond = false
      const caller = nameOfActor(actorOf(ctx))
      options.logger.info('requests watched', { caller, client: ctx.ip, filter: given })
    },
  }
}
