// Delivers a committed write to the other nodes before its response is sent. Response headers report which
// nodes have applied it.
import type { RouterContext } from '@koa/router'
import type { Actor } from '../../base/actor.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { Store, WriteResult } from '../../datastore/rows/store.ts'
import { AdminError } from './errors.ts'

export interface DeliveryOptions {
  readonly logger: Logger
  /**
   * Applies a committed write on this node, then waits up to `waitMs` for the other nodes.
   * @throws if this node could not apply it
   */
  readonly publish: (written: Pick<WriteResult, 'stamp' | 'nodes'>, waitMs: number) => Promise<WriteDelivery>
  /** Upper bound of `waitMs`. */
  readonly ackTimeoutMs: number
}

/** The nodes that have applied a write when its response is sent. */
export interface WriteDelivery {
  readonly applied: number
  readonly of: number
  /** Responsive nodes come first, so that a truncated list still includes them. */
  readonly lagging: readonly string[]
}

/**
 * nginx and ingress-nginx return 502 if the response headers exceed 4 KB, and a committed write would look
 * as if it had failed. About thirty names fit.
 */
const maxLaggingHeaderLength = 2000

export async function deliver(
  ctx: RouterContext,
  written: WriteResult,
  { publish, ackTimeoutMs, logger }: DeliveryOptions,
): Promise<WriteDelivery> {
  const { stamp, nodes } = written
  ctx.set('X-Troop-Position', String(stamp.position))
  try {
    const delivery = await publish(written, Math.min(ctx.state.waitMs, ackTimeoutMs))
    setDeliveryHeaders(ctx, delivery)
    return delivery
  } catch (error) {
    // The write is committed, so an error status would be wrong. The headers report that no node has
    // confirmed it.
    logger.warn('a committed write is not applied here yet', { position: stamp.position, error })
    const lagging = nodes.map(({ name }) => name).sort()
    const delivery = { applied: 0, of: Math.max(nodes.length, 1), lagging }
    setDeliveryHeaders(ctx, delivery)
    return delivery
  }
}

const statusOnRetry: Readonly<Record<string, number>> = { DELETE: 404, POST: 409 }

/**
 * Rethrows the error of a write. A client that retries a DELETE takes a 404 as proof that the row is deleted,
 * and one that retries a POST takes a 409 as proof that it exists. So in those cases, an empty write first
 * waits for the synchronous standbys.
 */
export async function rethrowAfterReplication(
  ctx: RouterContext,
  error: unknown,
  store: Pick<Store, 'write'>,
  actor: Actor,
): Promise<never> {
  if (error instanceof AdminError && error.response.status === statusOnRetry[ctx.method])
    await store.write(actor, async () => {})
  throw error
}

export function setDeliveryHeaders(ctx: RouterContext, { applied, of, lagging }: WriteDelivery): void {
  ctx.set('X-Troop-Applied', `${applied}/${of}`)
  if (lagging.length > 0) ctx.set('X-Troop-Lagging', formatNodeList(lagging))
}

/** The names that do not fit are counted in a last item, e.g. `893 more`. */
function formatNodeList(names: readonly string[]): string {
  const all = names.join(', ')
  if (all.length <= maxLaggingHeaderLength) return all
  const listed = all.slice(0, all.lastIndexOf(', ', maxLaggingHeaderLength - `, ${names.length} more`.length))
  return `${listed}, ${names.length - listed.split(', ').length} more`
}
