// GET and PATCH /plugins/:plugin/usage/:caller
import { isIP } from 'node:net'
import type { RouterContext } from '@koa/router'
import { readInput } from '../../admin/kong3/input.ts'
import { queryOf } from '../../admin/kong3/listing.ts'
import {
  type AdminOperation,
  jsonResponse,
  pathParameter,
  queryParameter,
  text,
} from '../../admin/server/admin-operation.ts'
import { setDeliveryHeaders } from '../../admin/server/delivery.ts'
import { AdminError, badRequest, notFound } from '../../admin/server/errors.ts'
import { send } from '../../admin/server/reply.ts'
import { actorOf } from '../../admin/server/request.ts'
import { isReader, secretLookupError } from '../../admin/server/rights.ts'
import { nameOfActor } from '../../base/actor.ts'
import type { JsonObject, Row } from '../../base/json.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { canonicalHost } from '../../base/net/address.ts'
import { isStorable } from '../../base/text.ts'
import type { DeliveryReport } from '../../cluster/delivery/acknowledgements.ts'
import type { Store } from '../../datastore/rows/store.ts'
import { describeLimit, type UsageCorrection, type UsageRequest } from '../../model/limit-usage.ts'
import { gatewayTables } from '../../model/stored.ts'
import type { Table } from '../../model/tables/define.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import { type CallerUsage, callerUsage, usageCorrection } from './schemas.ts'

/** Returns undefined if the counters cannot be reached. */
export type QueryUsage = (
  request: UsageRequest & { readonly plugin: string },
  isLocal: boolean,
) => Promise<{ readonly usage: CallerUsage; readonly delivery: DeliveryReport | undefined } | undefined>

interface UsageOptions {
  readonly store: Pick<Store, 'read'>
  readonly logger: Logger
  readonly queryUsage: QueryUsage
}

/** The table and name column in which to look up a caller, for each `limit_by` value that is an entity. */
const namedRows: Readonly<Record<string, readonly [Table, column: string]>> = {
  consumer: [gatewayTables.consumers, 'username'],
  service: [gatewayTables.services, 'name'],
  route: [gatewayTables.routes, 'name'],
  'consumer-group': [gatewayTables.consumer_groups, 'name'],
}

/** A longer value may not fit into the index in Postgres. Header values are hashed there. */
const subjectBytesMax = 2000

const operation = {
  path: '/plugins/:plugin/usage/:caller',
  parameters: [
    pathParameter(
      'plugin',
      'the id or `instance_name` of a rate-limiting, rate-limiting-advanced, response-ratelimiting or ai-budget plugin',
    ),
    pathParameter(
      'caller',
      "the value selected by the plugin's `limit_by` or `identifier`: the name or id of a consumer, " +
        'consumer group, service or route, a credential id, an IP address, a header value or a URL-encoded ' +
        'path. Requests that lack the header cannot be looked up. With `compound_identifier`, it is the ' +
        'consumer if the list includes it, and otherwise the first entry',
    ),
    ...['credential', 'ip', 'service', 'route', 'header', 'path', 'consumer-group'].map((name) =>
      queryParameter(
        name,
        "the value for this part of a `compound_identifier`; default: the plugin's own route, service, " +
          'consumer group or `path`',
        text,
      ),
    ),
  ],
  responses: {
    200: jsonResponse('The usage', callerUsage, ['X-Troop-Applied', 'X-Troop-Lagging']),
    400: 'The request does not identify a counter',
    404: 'The limit or caller was not found',
    503: 'The counters cannot be reached',
  },
}

export function usageRoutes(options: UsageOptions): AdminOperation[] {
  return [
    {
      ...operation,
      method: 'get',
      summary: "Returns a caller's usage of a rate limit or token budget",
      right: 'read',
      handle: (ctx) => respondWithUsage(ctx, options),
    },
    {
      ...operation,
      method: 'patch',
      summary: "Resets or adjusts a caller's usage of a rate limit or token budget",
      storesNothing: true,
      body: usageCorrection,
      responses: {
        ...operation.responses,
        400: 'A field is unknown or invalid, or the request does not identify a counter',
      },
      async handle(ctx) {
        const { data, error } = usageCorrection.safeParse((await readInput(ctx)).input)
        if (!data)
          throw badRequest(error.issues.map(({ path, message }) => [...path, message].join(': ')).join('; '))
        await respondWithUsage(ctx, options, data)
      },
    },
  ]
}

async function respondWithUsage(
  ctx: RouterContext,
  options: UsageOptions,
  correction?: UsageCorrection,
): Promise<void> {
  const { store, logger, queryUsage } = options
  const plugin = await findRow(store, gatewayTables.plugins, 'instance_name', ctx.params.plugin as string)
  const limit = plugin && describeLimit(plugin)
  if (!limit) throw notFound()
  const isBudget = plugin.name === 'ai-budget'
  const noun = isBudget ? 'budget' : 'plugin'
  const named = correction?.periods ? Object.keys(correction.periods) : [correction?.period]
  const unknown = named.find((period) => period !== undefined && !limit.periods.includes(period))
  if (unknown !== undefined) {
    const choices = isBudget ? '' : `; expected one of: ${limit.periods.join(', ')}`
    throw badRequest(`period: this ${noun} has no limit per ${unknown}${choices}`)
  }
  const isSecret = limit.identifiers.includes('header')
  if (isSecret && isReader(ctx)) throw secretLookupError("a header's value")
  const counter = await findCounter(ctx, store, plugin, limit.identifiers)
  const result = await queryUsage({ plugin: String(plugin.id), ...counter, correction }, limit.isLocal)
  if (!result) throw new AdminError(503, `The counters for this ${noun} cannot be reached`)
  if (correction) {
    const fields = { caller: nameOfActor(actorOf(ctx)), plugin: plugin.id }
    const { caller, subjects } = isSecret ? ({} as Partial<UsageRequest>) : counter
    if (isBudget) logger.info('token usage corrected', { ...fields, team: caller, ...correction })
    else logger.info('limit usage corrected', { ...fields, subject: caller, ...subjects, ...correction })
  }
  if (result.delivery) setDeliveryHeaders(ctx, result.delivery)
  send(ctx, 200, result.usage)
}

/** The query has the other parts of a compound identifier, unless the plugin itself determines them. */
async function findCounter(
  ctx: RouterContext,
  store: UsageOptions['store'],
  plugin: Row,
  [first, ...others]: readonly [string, ...string[]],
): Promise<Pick<UsageRequest, 'caller' | 'subjects'>> {
  const { route, service, consumer_group, config } = plugin
  const known: Partial<Row> = {
    route,
    service,
    'consumer-group': consumer_group,
    path: (config as JsonObject).path,
  }
  const subjects: Record<string, string> = {}
  for (const identifier of others) {
    const name = queryOf(ctx)[identifier] || known[identifier]
    if (!name)
      throw badRequest(
        `This plugin also counts by ${identifier}, so the query parameter ${identifier} is required`,
      )
    subjects[identifier] = await findSubject(store, identifier, String(name))
  }
  return { caller: await findSubject(store, first, ctx.params.caller as string), subjects }
}

/** An unknown id or an address can have a count too, since a request may lack a consumer. */
async function findSubject(store: UsageOptions['store'], identifier: string, name: string): Promise<string> {
  if (!isStorable(name)) throw notFound()
  // The proxy reads a header as one character for each byte.
  if (identifier === 'header') return Buffer.from(name).toString('latin1')
  if (Buffer.byteLength(name) > subjectBytesMax)
    throw badRequest(`${identifier}: expected at most ${subjectBytesMax} bytes`)
  if (identifier === 'path' || identifier === 'credential') return name
  const named = namedRows[identifier]
  const row = named && (await findRow(store, ...named, name))
  if (row) return String(row.id)
  if (isUuid(name.toLowerCase())) return name.toLowerCase()
  if (isIP(name)) return canonicalHost(name)
  throw notFound()
}

async function findRow(
  store: UsageOptions['store'],
  table: Table,
  column: string,
  name: string,
): Promise<Row | null> {
  const id = name.toLowerCase()
  return (isUuid(id) && (await store.read(table, { id }))) || store.read(table, { [column]: name })
}
