// /cluster/events: the change log, as pages or as a stream.
import type { RouterContext } from '@koa/router'
import { z } from 'zod'
import { shownEvent } from '../../../reports/cluster-activity.ts'
import { count, flag, listOf, text } from '../../../reports/member-types.ts'
import type { ActivityView } from '../activity-view.ts'
import { type AdminOperation, headerParameter, jsonType, queryParameter } from '../admin-operation.ts'
import {
  defaultPageSize,
  type EventQuery,
  maxPageSize,
  nextEventsUrl,
  operations,
  parseEventQuery,
  parsePosition,
} from '../event-query.ts'
import type { EventStreams } from '../event-streams.ts'
import type { LogView } from '../log-view.ts'
import { nodesTable, type Redaction } from '../redaction.ts'
import { send, sendNothing } from '../reply.ts'
import { addressOf, parametersOf } from '../request.ts'
import { rightOfCaller } from '../rights.ts'

export interface EventSources {
  readonly log: LogView
  readonly streams: EventStreams
  readonly activity: ActivityView
}

export function eventRoutes(
  { log, streams, activity }: EventSources,
  redaction: Redaction,
): readonly AdminOperation[] {
  const logged = redaction.entities.filter(({ logged = true }) => logged).map(({ name }) => name)
  const names = [...logged, nodesTable, 'log']

  const sendPage = async (ctx: RouterContext, query: EventQuery): Promise<void> => {
    const { since, size, filter } = query
    const { events, until, head, firstKept } = await log.read({ ...filter, after: since ?? -1, size })
    const isPruned = since !== undefined && since < firstKept - 1
    const hasNext = size > 0 && until < head.position
    send(ctx, 200, {
      data: events.map((event) => redaction.show(event, rightOfCaller(ctx))),
      head: head.position,
      first_kept: firstKept,
      ...(isPruned && { pruned: true }),
      ...(hasNext && { next: nextEventsUrl(addressOf(ctx), query, until) }),
    })
  }

  const stream = (ctx: RouterContext, { since, filter, members }: EventQuery): void => {
    const last = ctx.get('Last-Event-ID').trim()
    streams.open({
      response: ctx.res,
      client: ctx.ip,
      // A client that reconnects repeats the URL and adds the position in this header.
      since: last === '' ? since : parsePosition('Last-Event-ID', last),
      filter,
      show: (event) => redaction.show(event, rightOfCaller(ctx)),
      log,
      watchMembers: members ? (onChange) => activity.watchMembers(onChange) : undefined,
    })
    ctx.respond = false
  }

  return [
    {
      method: 'get',
      path: '/cluster/events',
      summary: 'Lists all events in the change log, in order',
      right: 'read',
      parameters: [
        queryParameter('since', 'only events after this change number', count),
        queryParameter('size', 'events per page', count.max(maxPageSize).default(defaultPageSize)),
        queryParameter('entity', 'only events for this collection', z.enum(names)),
        queryParameter('operation', 'only events of this type', z.enum(operations)),
        queryParameter(
          'members',
          "for streams: adds a `member` event whenever a node's status changes",
          flag,
        ),
        headerParameter('Last-Event-ID', 'for streams: takes precedence over `since`', count),
      ],
      responses: {
        200: {
          description: 'A page of events, or a continuous stream if the Accept header requests one',
          content: { [jsonType]: eventPage, 'text/event-stream': text },
        },
        400: 'A parameter is unknown or invalid',
        503: 'The database is unreachable, or too many streams are open',
      },
      async handle(ctx) {
        const query = parseEventQuery(await parametersOf(ctx), names)
        ctx.vary('Accept')
        const wanted = ctx.method === 'GET' && ctx.accepts('application/json', 'text/event-stream')
        if (wanted === 'text/event-stream') stream(ctx, query)
        else await sendPage(ctx, query)
      },
    },
    agentEventsRoute,
  ]
}

/** Agents of Kong 0.8 sent events here. The request is accepted and ignored. */
const agentEventsRoute: AdminOperation = {
  method: 'post',
  path: '/cluster/events',
  summary: 'Does nothing; Kong 0.8 agents used this endpoint to report events to their node',
  body: { json: { type: 'object' }, form: { type: 'object' } },
  responses: { 200: { description: 'The request was ignored' } },
  handle: sendNothing,
}

const eventPage = z.object({
  data: listOf(shownEvent),
  head: count.describe('the change number of the newest event'),
  first_kept: count.describe('the change number of the oldest retained event'),
  pruned: flag.exactOptional().describe('true if events after `since` are no longer retained'),
  next: z.url().exactOptional().describe('the next page; absent at the end of the log'),
})
