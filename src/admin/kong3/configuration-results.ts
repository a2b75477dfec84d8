// Steps shared by the routes that apply files and the routes that undo changes.
import type { RouterContext } from '@koa/router'
import { z } from 'zod'
import type { ConfigurationResult } from '../declarative/configuration-service.ts'
import { jsonResponse, type RouteResponse } from '../server/admin-operation.ts'
import { type DeliveryOptions, deliver } from '../server/delivery.ts'
import { badRequest } from '../server/errors.ts'
import { send } from '../server/reply.ts'
import type { ClusterView } from '../server/routes/cluster.ts'

export interface ResultOptions extends DeliveryOptions {
  readonly cluster: Pick<ClusterView, 'failedNodes'>
}

/** A validation error can quote a field's name, which may be megabytes long. */
const maxErrorLength = 2000

/** @throws {AdminError} 400, with all validation errors of `input` */
export function parseRequest<Request>(schema: z.ZodType<Request>, input: unknown): Request {
  const { success, data, error } = schema.safeParse(input)
  if (success) return data
  const messages = error.issues.map(({ path, message }) =>
    (path.length > 0 ? `${path.join('.')}: ${message}` : message).slice(0, maxErrorLength),
  )
  throw badRequest(messages.join('; '))
}

/**
 * Declares the response for a rejected request. It contains the report, or only a message if the request
 * itself is malformed.
 */
export function rejectionResponse(description: string, report: z.ZodType): RouteResponse {
  return jsonResponse(`${description}; nothing was changed`, report.or(z.object({ message: z.string() })))
}

/** Waits for the nodes if something was written, and adds the delivery status to the report. */
export async function deliverResult(
  ctx: RouterContext,
  result: ConfigurationResult,
  options: ResultOptions,
): Promise<ConfigurationResult> {
  if (!result.written) return result
  const { applied, of: nodes, lagging } = await deliver(ctx, result.written, options)
  const failed = lagging.length > 0 && { failed: await findFailed(lagging, options) }
  return { ...result, report: { ...result.report, applied, nodes, lagging: [...lagging], ...failed } }
}

/**
 * Returns the lagging nodes that have failed. The change is already saved, so an error here must not fail the
 * response; it yields an empty list.
 */
async function findFailed(lagging: readonly string[], { cluster }: ResultOptions): Promise<string[]> {
  const silent = new Set((await cluster.failedNodes().catch(() => undefined))?.silent)
  return lagging.filter((name) => silent.has(name))
}

export function sendResult(
  ctx: RouterContext,
  result: ConfigurationResult,
  status = statusOf(result.report),
): void {
  send(ctx, status, {})
  ctx.body = bodyOf(result)
}

/** Splices the already serialized changes and entities into the report's JSON. */
export function bodyOf({ report, changes, entities = new Uint8Array() }: ConfigurationResult): Buffer {
  return Buffer.concat([
    Buffer.from(`${JSON.stringify(report).slice(0, -1)},"changes":`),
    changes,
    entities,
    Buffer.from('}\n'),
  ])
}

export function statusOf({ outcome, errors }: ConfigurationResult['report']): number {
  if (outcome === 'unknown') return 503
  if (outcome !== 'refused') return 200
  return errors.some(({ code }) => code === 'rows-changed') ? 409 : 400
}
