// Logs what the change history cannot show: rejected requests, and exports with secrets. It never logs a
// token, which may be one typo away from a valid one, or a path, which can contain a key.
import type { ParameterizedContext } from 'koa'
import type { Clock } from '../../base/clock.ts'
import { LogThrottle } from '../../base/logs/log-throttle.ts'
import type { Logger } from '../../base/logs/logger.ts'

export class AuditLog {
  readonly #logger: Logger
  /** Throttled per caller, so that one caller's log lines cannot suppress another's. */
  readonly #throttle: LogThrottle

  constructor({ logger, clock }: { readonly logger: Logger; readonly clock: Clock }) {
    this.#logger = logger
    this.#throttle = new LogThrottle(clock)
  }

  /** For a response with status 401 or 403. */
  logRejection(ctx: ParameterizedContext): void {
    const { status, state } = ctx
    if (state.isTokenRefused) this.#log('warn', 'Admin API token refused', ctx)
    else this.#log('warn', 'Admin API request refused', ctx, { status, ...callOf(ctx) })
  }

  logExport(ctx: ParameterizedContext): void {
    this.#log('info', 'configuration exported with secrets', ctx, callOf(ctx))
  }

  #log(level: 'info' | 'warn', message: string, ctx: ParameterizedContext, fields = {}): void {
    const { ip: client, method, state } = ctx
    this.#throttle.log(`${message} ${state.caller}`, (keptBack) =>
      this.#logger[level](message, { ...fields, client, method, requestId: state.requestId, keptBack }),
    )
  }
}

/** The route is a pattern, such as `/key-auths/:keyauth_credentials`. */
function callOf({ state: { caller, route } }: ParameterizedContext) {
  return { caller, route }
}
