// What all nodes are doing, asked by the one that answers: their changes, traffic and targets.

import type { RouterContext } from '@koa/router'
import {
  type AdminOperation,
  count,
  jsonResponse,
  nullable,
  objectOf,
  type Parameter,
  queryParameter,
  type Schema,
  text,
} from '../../admin/server/admin-operation.ts'
import { parseFlag, parseInteger, parsePosition } from '../../admin/server/event-query.ts'
import { parseWords } from '../../admin/server/parameters.ts'
import type { Redaction } from '../../admin/server/redaction.ts'
import { send } from '../../admin/server/reply.ts'
import { knownParametersOf } from '../../admin/server/request.ts'
import { hasRight, isReader, notBySecret, rightOfCaller } from '../../admin/server/rights.ts'
import type { Json, JsonObject } from '../../base/json.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import type { ClusterActivity } from './cluster-activity.ts'

export type ActivitySource = Pick<ClusterActivity, keyof ClusterActivity>

const changesDefault = 50
const changesMax = 200

export const listOf = (items: Schema): Schema => ({ type: 'array', items })
export const time = { ...count, description: 'milliseconds since 1970' }
const responses = {
  requests: count,
  errors: { ...count, description: 'requests with an outcome from 500' },
  client_errors: { ...count, description: 'requests with an outcome from 400 to 499' },
}
const figures = { ...responses, p50_ms: nullable('number'), p99_ms: nullable('number') }
const recent = { ...figures, requests_per_s: { type: 'number' } }

export function activityRoutes(activity: ActivitySource, redaction: Redaction): readonly AdminOperation[] {
  return [
    report('/cluster/changes', 'The last transactions, with the ms after which each node had them', {
      parameters: [
        queryParameter('before', 'only transactions that begin below this position', count),
        queryParameter('size', 'transactions a page', {
          ...count,
          maximum: changesMax,
          default: changesDefault,
        }),
        queryParameter('search', 'words in the names or ids of a changed row', text),
        queryParameter('actor', 'a part of the author', text),
        queryParameter('hide_sign_ins', 'leave out sign-ins, sign-outs and their expiry', {
          type: 'boolean',
        }),
        queryParameter('counts', 'also count the events of each by entity and operation', {
          type: 'boolean',
        }),
      ],
      members: {
        data: listOf(
          objectOf(
            {
              position: count,
              first: count,
              event: { type: 'object' },
              writer: nullable('string'),
              nodes: { type: 'object', additionalProperties: count },
            },
            { counts: listOf(objectOf({ entity: text, operation: text, count })) },
          ),
        ),
        before: { ...nullable('integer'), description: 'for the next page; null at the end of the log' },
      },
      async read({ before, size = changesDefault, search = '', actor, hide_sign_ins, counts }, ctx) {
        const secret = isReader(ctx) && search !== '' && redaction.findSecret(activity.searchedColumns)
        if (secret) throw notBySecret(secret)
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
    }),
    report('/cluster/traffic', 'Requests, errors and latency of the last hour, by minute', {
      parameters: [queryParameter('route', 'only of the route with this id', text)],
      members: {
        minutes: listOf(objectOf({ at: time, seconds: { type: 'number' }, ...figures })),
        recent: { ...objectOf(recent), description: 'the last 5 minutes' },
        gateway_p99_ms: nullable('number'),
      },
      read: ({ route }) => activity.traffic(route === undefined ? undefined : parseId('route', route)),
    }),
    report('/cluster/traffic/routes', 'The last 5 minutes of the busiest routes, those with errors first', {
      members: { data: listOf(objectOf({ id: text, ...recent })) },
      read: () => activity.routeTraffic(),
    }),
    report('/cluster/traffic/responses', 'The responses of each node since a time, in all and by route', {
      parameters: [
        queryParameter('since', 'count from the minute of this time; default: 5 minutes', time),
        queryParameter('open_ms', 'count only the open requests up to this age', count),
      ],
      members: {
        since: time,
        data: listOf(
          objectOf({
            node: text,
            seconds: { type: 'number' },
            all: objectOf(responses),
            unrouted: { ...count, description: 'refused requests that no route has taken' },
            routes: {
              type: 'object',
              additionalProperties: objectOf(responses, {
                slow: count,
                open: count,
                waiting: count,
                overdue: count,
              }),
            },
          }),
        ),
      },
      read: ({ since, open_ms }) =>
        activity.responses(
          since === undefined ? undefined : parseInteger('since', since, Number.MAX_SAFE_INTEGER),
          open_ms === undefined ? undefined : parseInteger('open_ms', open_ms, Number.MAX_SAFE_INTEGER),
        ),
    }),
    report('/cluster/problems', 'Entities that nodes cannot run, and certificates that end', {
      members: {
        data: listOf(
          objectOf({
            entity: text,
            id: text,
            name: nullable('string'),
            field: nullable('string'),
            closes: { type: 'boolean', description: 'the requests that it concerns are refused' },
            reason: text,
            nodes: listOf(text),
          }),
        ),
      },
      read: () => activity.problems(),
    }),
    report('/cluster/upstreams', 'All upstreams, with the targets that a node finds unhealthy', {
      members: {
        data: listOf(
          objectOf({ id: text, name: text, targets: count, unhealthy: listOf(text), failing: listOf(text) }),
        ),
      },
      read: () => activity.upstreams(),
    }),
    report('/cluster/targets', 'The targets of an upstream as all nodes see them', {
      parameters: [queryParameter('upstream', 'its id; needed', text)],
      members: {
        data: listOf(
          objectOf(
            {
              id: text,
              target: text,
              address: nullable('string'),
              weight: count,
              open_requests: count,
              since: time,
              unhealthy_on: listOf(text),
              outages: listOf({ type: 'object' }),
              recent: { ...objectOf(recent), description: 'the attempts of the last 5 minutes' },
            },
            {
              standby: { ...text, description: '`waiting` or `serving`, if the target is a standby' },
              last_failure: objectOf({ at: time, node: text, by: text, failure: text, reason: text }),
            },
          ),
        ),
        nodes: count,
      },
      read: ({ upstream = '' }) => activity.targets(parseId('upstream', upstream)),
    }),
  ]
}

interface Report {
  readonly parameters?: readonly Parameter[]
  readonly members: Readonly<Record<string, Schema>>
  /** Error responses of this report, besides 400 and 503. */
  readonly refusals?: AdminOperation['responses']
  read(parameters: JsonObject, ctx: RouterContext): Promise<JsonObject>
}

export function report(path: string, summary: string, options: Report): AdminOperation {
  const { parameters = [], members, refusals, read } = options
  const unanswered = { ...listOf(text), description: 'nodes whose part is missing' }
  return {
    method: 'get',
    path,
    summary,
    right: 'read',
    parameters,
    responses: {
      200: jsonResponse('From all nodes that answer', objectOf({ ...members, unanswered })),
      400: 'A parameter is unknown or wrong',
      ...refusals,
      503: 'The datastore is away',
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
