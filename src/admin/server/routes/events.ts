// /cluster/events: the change log, as pages or as a stream.
import type { RouterContext } from '@koa/router'
import type { ActivityView } from '../activity-view.ts'
import {
  type AdminOperation,
  booleanSchema,
  count,
  headerParameter,
  jsonType,
  objectOf,
  queryParameter,
  text,
} from '../admin-operation.ts'
import {
  type EventQuery,
  nextEventsUrl,
  operations,
  parseEventQuery,
  parsePosition,
  sizeDefault,
  sizeMax,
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

  const enumOf = (words: readonly string[]) => ({ ...text, enum: words })
  return [
    {
      method: 'get',
      path: '/cluster/events',
      summary: 'The log: every change, in order',
      right: 'read',
      parameters: [
        queryParameter('since', 'only events after this position', count),
        queryParameter('size', 'events a page', { ...count, maximum: sizeMax, default: sizeDefault }),
        queryParameter('entity', 'only events of this collection', enumOf(names)),
        queryParameter('operation', 'only events of this kind', enumOf(operations)),
        queryParameter(
          'members',
          'of a stream: adds an event `member` for each new status of a node',
          booleanSchema,
        ),
        headerParameter('Last-Event-ID', 'of a stream: goes before `since`', count),
      ],
      responses: {
        200: {
          description: 'A page of events; or, where Accept asks for it, a stream of them that does not end',
          content: { [jsonType]: pageSchema, 'text/event-stream': text },
        },
        400: 'A parameter is unknown or wrong',
        503: 'The datastore is away, or too many streams are open',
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
  summary: 'Does nothing; agents of 0.8 told their node here what had happened',
  body: { json: { type: 'object' }, form: { type: 'object' } },
  responses: { 200: { description: 'Nothing happened' } },
  handle: sendNothing,
}

const image = { type: ['object', 'null'], description: 'the row, secrets as `******`' }
const eventSchema = {
  ...objectOf({
    position: count,
    first: { ...count, description: "position of its transaction's first event" },
    at: { ...count, description: 'milliseconds since 1970' },
    entity: text,
    operation: text,
    actor: { type: ['string', 'null'], description: 'who did it, as far as the writer said' },
    schema: count,
    old: image,
    new: image,
  }),
  description:
    'An update has `changed`, too: the names of the columns that changed. The first event of a transaction can have a `message`',
}
const pageSchema = {
  type: 'object',
  required: ['data', 'head', 'first_kept'],
  properties: {
    data: { type: 'array', items: eventSchema },
    head: { ...count, description: 'position of the newest event' },
    first_kept: { ...count, description: 'position of the oldest that is kept' },
    pruned: { ...booleanSchema, description: 'true when events after `since` are not kept any more' },
    next: { ...text, format: 'uri', description: 'the next page; absent at the head' },
  },
}
