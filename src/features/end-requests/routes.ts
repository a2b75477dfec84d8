// POST /end-requests: terminates the open requests, WebSockets and connections of a consumer or a route on
// all nodes.

import type { RouterContext } from '@koa/router'
import { z } from 'zod'
import { SubjectUnknown } from '../../admin/history/errors.ts'
import { findPresentOrDeleted, type HistorySources } from '../../admin/history/subject.ts'
import { readInput } from '../../admin/kong3/input.ts'
import { type AdminOperation, jsonResponse } from '../../admin/server/admin-operation.ts'
import { setDeliveryHeaders } from '../../admin/server/delivery.ts'
import { badRequest } from '../../admin/server/errors.ts'
import { send } from '../../admin/server/reply.ts'
import { actorOf } from '../../admin/server/request.ts'
import { nameOfActor } from '../../base/actor.ts'
import type { Logger } from '../../base/logs/logger.ts'
import { isStorable } from '../../base/text.ts'
import { gatewayTables } from '../../model/stored.ts'
import { consumer as apiConsumer } from '../../model/tables/consumer.ts'
import { isUuid } from '../../model/tables/uuid.ts'
import {
  type EndedReport,
  endedReport,
  endTimeoutsMs,
  hasEnded,
  ownerKinds,
  type RequestOwner,
} from '../../reports/ended-requests.ts'

/** Waits up to `limitMs` for the nodes. */
export type EndRequests = (owner: RequestOwner, limitMs: number) => Promise<EndedReport>

interface EndRequestsOptions extends Pick<HistorySources, 'store' | 'changeLog'> {
  readonly endRequests: EndRequests
  readonly logger: Logger
}

interface Call {
  readonly kind: RequestOwner['kind']
  /** The name or the id. */
  readonly name: string
  readonly limitMs: number
}

const ownerTables = {
  consumer: { tables: [gatewayTables.consumers, apiConsumer], nameColumn: 'username' },
  route: { tables: [gatewayTables.routes], nameColumn: 'name' },
}

const ownerName = z
  .string()
  .min(1)
  .refine(isStorable, 'contains a character that cannot be stored')
  .optional()
const callInput = z.strictObject({
  consumer: ownerName.describe('username or id; the consumer may already be deleted'),
  route: ownerName.describe('name or id, instead of `consumer`; the route may already be deleted'),
  timeout_ms: z.coerce
    .number()
    .min(endTimeoutsMs.min)
    .max(endTimeoutsMs.max)
    .default(endTimeoutsMs.default)
    .describe('how long to wait for the nodes'),
})

export function endRequestsRoute(options: EndRequestsOptions): AdminOperation {
  return {
    method: 'post',
    path: '/end-requests',
    summary: 'Terminates the open requests, WebSockets and connections of a consumer or route on all nodes',
    body: callInput,
    responses: {
      200: jsonResponse('The number of terminated requests', endedReport, [
        'X-Troop-Applied',
        'X-Troop-Lagging',
      ]),
      400: 'A field is unknown or invalid',
      404: 'The consumer or route was not found on the gateway or in its log',
      503: 'The database is unreachable, so a name cannot be looked up',
    },
    async handle(ctx) {
      send(ctx, 200, await handleCall(ctx, options, await readCall(ctx)))
    },
  }
}

async function readCall(ctx: RouterContext): Promise<Call> {
  const { data, error } = callInput.safeParse((await readInput(ctx)).input)
  if (!data)
    throw badRequest(error.issues.map(({ path, message }) => [...path, message].join(': ')).join('; '))
  const [kind, other] = ownerKinds.filter((kind) => data[kind] !== undefined)
  if (!kind || other) throw badRequest('expected either consumer or route')
  return { kind, name: data[kind] as string, limitMs: data.timeout_ms }
}

async function handleCall(ctx: RouterContext, options: EndRequestsOptions, call: Call): Promise<EndedReport> {
  const { kind, name, limitMs } = call
  const end = async (ids: string[]) => {
    const ended = await options.endRequests({ kind, ids }, limitMs)
    options.logger.info('open requests ended', { caller: nameOfActor(actorOf(ctx)), name, ...ended })
    setDeliveryHeaders(ctx, { ...ended, of: ended.nodes })
    return ended
  }
  // An id works without the datastore and its log. An open request with that id shows that it is not a typo.
  const id = name.toLowerCase()
  const byId = isUuid(id) ? await end([id]) : undefined
  if (byId && hasEnded(byId)) return byId
  const ids = await findOwners(options, call)
  return byId && ids.includes(id) ? byId : end(ids)
}

/** @throws {SubjectUnknown} */
async function findOwners(options: EndRequestsOptions, { kind, name }: Call): Promise<string[]> {
  const { tables, nameColumn } = ownerTables[kind]
  const find = async (column: string, value: string) =>
    (await Promise.all(tables.map((table) => findPresentOrDeleted(options, table, column, value)))).flat()
  const id = name.toLowerCase()
  const withId = isUuid(id) ? await find('id', id) : []
  const ids = withId.length > 0 ? withId : await find(nameColumn, name)
  if (ids.length === 0)
    throw new SubjectUnknown(`the ${kind} ${name} was not found on the gateway or in its log`)
  return [...new Set(ids)]
}
