// Admin API routes for the changes, traffic and targets of all nodes. The node that handles the request
// queries the others.

import type { RouterContext } from '@koa/router'
import type { z } from 'zod'
import {
  type AdminOperation,
  jsonResponse,
  type Parameter,
  queryParameter,
} from '../../admin/server/admin-operation.ts'
import { parseFlag, parseInteger, parsePosition } from '../../admin/server/event-query.ts'
import { parseWords } from '../../admin/server/parameters.ts'
import type { Redaction } from '../../admin/server/redaction.ts'
import { send } from '../../admin/server/reply.ts'
import { knownParametersOf } from '../../admin/server/request.ts'
import { hasRight, isReader, rightOfCaller, secretLookupError } from '../../admin/server/rights.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import {
  changeList,
  problemList,
  rejectionJumpList,
  responseList,
  routeTrafficList,
  targetList,
  traffic,
  upstreamList,
} from '../../reports/cluster-activity.ts'
import { count, flag, text, time } from '../../reports/member-types.ts'
import type { ClusterActivity } from './cluster-activity.ts'

export type ActivitySource = Pick<ClusterActivity, keyof ClusterActivity>

const changesDefault = 50
const changesMax = 200

export function activityRoutes(activity: ActivitySource, redaction: Redaction): readonly AdminOperation[] {
  return [
    report(
      '/cluster/changes',
      'Lists recent transactions, with the milliseconds that each node took to apply them',
      {
        parameters: [
          queryParameter('before', 'only transactions that start before this change number', count),
          queryParameter('size', 'transactions per page', count.max(changesMax).default(changesDefault)),
          queryParameter('search', 'words to find in the names or ids of changed entities', text),
          queryParameter('actor', "part of the author's name", text),
          queryParameter('hide_sign_ins', 'omit sign-ins, sign-outs and sign-in expiries', flag),
          queryParameter('counts', "also count each transaction's events by entity and operation", flag),
        ],
        schema: changeList,
        async read({ before, size = changesDefault, search = '', actor, hide_sign_ins, counts }, ctx) {
          const secret = isReader(ctx) && search !== '' && redaction.findSecret(activity.searchedColumns)
          if (secret) throw secretLookupError(secret)
          const page = await activity.changes({
            before: before === undefined ? undefined : parsePosition('before', before),
            size: Math.max(1, parseInteger('size', size, changesMax)),
            words: parseWords(String(search)),
            hidesUsers: !hasRight(ctx, 'users'),
            actor: actor === undefined ? undefined : String(actor),
            hidesSignIns: parseFlag('hide_sign_ins', hide_sign_ins),
            withCounts: parseFlag('counts', counts),
          })
          const data = page.data.map(({ event, ...change }) => {
            return { ...change, first: event.first, event: redaction.show(event, rightOfCaller(ctx)) }
          })
          return { ...page, data }
        },
      },
    ),
    report('/cluster/traffic', 'Returns requests, errors and latency for the last hour, by minute', {
      parameters: [queryParameter('route', 'only for the route with this id', text)],
      schema: traffic,
      read: ({ route }) => activity.traffic(route === undefined ? undefined : parseId('route', route)),
    }),
    report(
      '/cluster/traffic/routes',
      'Returns the last 5 minutes of traffic for the busiest routes, listing those with errors first',
      {
        schema: routeTrafficList,
        read: () => activity.routeTraffic(),
      },
    ),
    report('/cluster/traffic/jumps', 'Lists up to 10 routes whose rejections have jumped in the last hour', {
      schema: rejectionJumpList,
      read: () => activity.rejectionJumps(),
    }),
    report(
      '/cluster/traffic/responses',
      "Returns each node's response counts since a given time, in total and by route",
      {
        parameters: [
          queryParameter(
            'since',
            'count from the minute that contains this time; defaults to the last 5 minutes',
            time,
          ),
          queryParameter('open_ms', 'only count open requests up to this age', count),
        ],
        schema: responseList,
        read: ({ since, open_ms }) =>
          activity.responses(
            since === undefined ? undefined : parseInteger('since', since, Number.MAX_SAFE_INTEGER),
            open_ms === undefined ? undefined : parseInteger('open_ms', open_ms, Number.MAX_SAFE_INTEGER),
          ),
      },
    ),
    report('/cluster/problems', 'Lists entities that nodes cannot run, and expiring certificates', {
      schema: problemList,
      read: () => activity.problems(),
    }),
    report('/cluster/upstreams', 'Lists all upstreams, with the targets that any node considers unhealthy', {
      schema: upstreamList,
      read: () => activity.upstreams(),
    }),
    report('/cluster/targets', "Lists an upstream's targets as seen by each node", {
      parameters: [queryParameter('upstream', "the upstream's id; required", text)],
      schema: targetList,
      read: ({ upstream = '' }) => activity.targets(parseId('upstream', upstream)),
    }),
  ]
}

interface Report<Body> {
  readonly parameters?: readonly Parameter[]
  readonly schema: z.ZodType<Body>
  /** Error responses of this report, besides 400 and 503. */
  readonly errorResponses?: AdminOperation['responses']
  read(parameters: JsonObject, ctx: RouterContext): Promise<NoInfer<Body>>
}

export function report<Body extends JsonObject>(
  path: string,
  summary: string,
  options: Report<Body>,
): AdminOperation {
  const { parameters = [], schema, errorResponses, read } = options
  return {
    method: 'get',
    path,
    summary,
    right: 'read',
    parameters,
    responses: {
      200: jsonResponse('Results from all nodes that respond', schema),
      400: 'A parameter is unknown or invalid',
      ...errorResponses,
      503: 'The database is unreachable',
    },
    async handle(ctx: RouterContext) {
      send(ctx, 200, await read(await knownParametersOf(ctx, parameters), ctx))
    },
  }
}

function parseId(name: string, value: Json): string {
  const id = String(value).toLowerCase()
  if (!isUuid(id)) throw new ValidationError({ [name]: `${name} is not an id: ${JSON.stringify(value)}` })
  return id
}
