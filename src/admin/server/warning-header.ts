// Reports suspicious values of a successful write in a response header. The body stays as Kong's tools expect
// it.
import type { RouterContext } from '@koa/router'
import { type Clock, withTimeout } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'
import type { DeliveryOptions } from './delivery.ts'

const warningsMax = 10
const warningCharactersMax = 500
/**
 * The size budget that warnings share with `X-Troop-Lagging`. nginx returns 502 if the response headers
 * exceed 4 KB, and a committed write would look as if it had failed.
 */
const sharedCharactersMax = 3000

/** The checks take milliseconds, unless a node is busy, or Postgres hangs or has no free connection. */
const minCheckTimeoutMs = 1000

/**
 * Sets `X-Troop-Warning`, after the write was delivered to the other nodes. The log has the warnings too,
 * since tools such as decK show no headers.
 */
export function sendWarnings(ctx: RouterContext, warnings: readonly string[], logger: Logger): void {
  if (warnings.length === 0) return
  const lines = warnings.slice(0, warningsMax).map(toHeaderValue)
  let remaining = sharedCharactersMax - (ctx.response.get('X-Troop-Lagging') ?? '').length
  const fitting = lines.filter((line) => {
    remaining -= line.length
    return remaining >= 0
  })
  ctx.set('X-Troop-Warning', fitting)
  logger.warn('a write has doubtful values', { route: ctx.routerPath, warnings: lines })
}

/** The write is committed, so a failed check must neither hold its response back nor make it an error. */
export function checkCommitted<T>(
  check: Promise<readonly T[]>,
  { clock, logger, ackTimeoutMs }: DeliveryOptions & { readonly clock: Clock },
): Promise<readonly T[]> {
  const checkLimitMs = Math.max(minCheckTimeoutMs, ackTimeoutMs)
  const timeoutError = () => new Error(`no result within ${checkLimitMs} ms`)
  return withTimeout(clock, checkLimitMs, check, timeoutError).catch((error) => {
    logger.warn('a committed write was not checked for warnings', { error })
    return []
  })
}

/** Warnings quote user input, which can contain line breaks and non-ASCII characters. */
function toHeaderValue(warning: string): string {
  const escaped = warning.replace(
    /[^ -~]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return escaped.slice(0, warningCharactersMax)
}
