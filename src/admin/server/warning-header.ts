// Tells the client of a successful write about doubtful values. The body stays as Kong's tools expect it.
import type { RouterContext } from '@koa/router'
import { type Clock, withTimeout } from '../../base/clock.ts'
import type { Logger } from '../../base/logs/logger.ts'

/** Together 5 kB: clients refuse responses with more than 16 kB of headers, and nginx with more than 8. */
const warningsMax = 10
const warningCharactersMax = 500

/** The checks take milliseconds, unless Postgres hangs or has no free connection. */
const checkLimitMs = 1000

/** Sets `X-Troop-Warning`. The log has the warnings too, since tools such as decK show no headers. */
export function sendWarnings(ctx: RouterContext, warnings: readonly string[], logger: Logger): void {
  if (warnings.length === 0) return
  const lines = warnings.slice(0, warningsMax).map(toHeaderValue)
  ctx.set('X-Troop-Warning', lines)
  logger.warn('a write has doubtful values', { route: ctx.routerPath, warnings: lines })
}

/** The write is committed, so a failed check must neither hold its response back nor make it an error. */
export function checkCommitted<T>(
  check: Promise<readonly T[]>,
  { clock, logger }: { readonly clock: Clock; readonly logger: Logger },
): Promise<readonly T[]> {
  const late = () => new Error(`no result within ${checkLimitMs} ms`)
  return withTimeout(clock, checkLimitMs, check, late).catch((error) => {
    logger.warn('a committed write was not checked for warnings', { error })
    return []
  })
}

/** Warnings quote values of users, which can have line ends and any alphabet. */
function toHeaderValue(warning: string): string {
  const escaped = warning.replace(
    /[^ -~]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  return escaped.slice(0, warningCharactersMax)
}
