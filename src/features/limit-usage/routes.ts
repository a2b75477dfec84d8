// GET and PATCH /plugins/:plugin/usage/:caller
import type { RouterContext } from '@koa/router'
import { readInput } from '../../admin/kong3/input.ts'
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
import { sendWarnings } from '../../admin/server/warning-header.ts'
import { nameOfActor } from '../../base/actor.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { DeliveryReport } from '../../cluster/delivery/acknowledgements.ts'
import {
  describeLimit,
  type LimitDescription,
  type UsageCorrection,
  type UsageRequest,
} from '../../model/limit-usage.ts'
import { gatewayTables } from '../../model/stored.ts'
import { type CallerLookup, findCounter, findRow } from './caller-lookup.ts'
import type { CorrectionRounds } from './correction.ts'
import { type CallerUsage, callerUsage, usageCorrection } from './schemas.ts'

/** Returns undefined if the counters cannot be reached. */
export type QueryUsage = (
  request: UsageRequest & { readonly plugin: string },
  limit: LimitDescription & Pick<CorrectionRounds, 'isNameUnverified'> & { isAbandoned(): boolean },
) => Promise<UsageOutcome | undefined>

interface UsageOutcome {
  readonly usage: CallerUsage
  readonly delivery?: DeliveryReport
  /** True if a correction has found no count. */
  readonly isUnused?: boolean | undefined
}

interface UsageOptions extends CallerLookup {
  readonly logger: Logger
  readonly queryUsage: QueryUsage
}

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
    200: jsonResponse('The usage', callerUsage, ['X-Troop-Applied', 'X-Troop-Lagging', 'X-Troop-Warning']),
    400: 'The request does not identify a counter',
    404: 'The limit or caller was not found',
    503: 'The counters cannot be reached, or other adjustments of the caller take too long',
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
  const { isNameUnverified, mustBeCounted, ...counter } = await findCounter(
    ctx,
    options,
    plugin,
    limit.identifiers,
  )
  const query = async (correction: UsageRequest['correction']) => {
    const request = { plugin: String(plugin.id), ...counter, correction }
    const result = await queryUsage(request, { ...limit, isNameUnverified, isAbandoned: () => !ctx.writable })
    if (!result) throw new AdminError(503, `The counters for this ${noun} cannot be reached`)
    return result
  }
  if (mustBeCounted && isZero((await query(undefined)).usage)) throw notFound()
  const result = await query(correction)
  if (correction) {
    const fields = { caller: nameOfActor(actorOf(ctx)), plugin: plugin.id }
    const hidesName = isSecret || (isNameUnverified && result.isUnused)
    const { caller, subjects } = hidesName ? ({} as Partial<UsageRequest>) : counter
    if (isBudget) logger.info('token usage corrected', { ...fields, team: caller, ...correction })
    else logger.info('limit usage corrected', { ...fields, subject: caller, ...subjects, ...correction })
  }
  if (result.delivery) setDeliveryHeaders(ctx, result.delivery)
  if (result.isUnused) sendWarnings(ctx, [unusedWarning(limit)], logger)
  send(ctx, 200, result.usage)
}

function isZero(usage: CallerUsage): boolean {
  const all = [usage.periods ?? {}, ...Object.values(usage.nodes ?? {})]
  return all.flatMap(Object.values).every(({ spent, reserved }) => spent === 0 && reserved === 0)
}

/** The warning does not repeat the caller, which may be a secret. */
function unusedWarning({ identifiers }: LimitDescription): string {
  const hint = identifiers.includes('credential')
    ? "; a credential is identified by its id, not by its key or its consumer's name"
    : ''
  return `caller: no counter was found; this plugin counts by ${identifiers.join(', ')}${hint}`
}
