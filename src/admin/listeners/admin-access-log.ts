// The lines of `admin_access_log`.
import type { Socket } from 'node:net'
import type { Context, Middleware } from 'koa'
import type { Clock } from '../../base/clock.ts'
import type { AccessLog } from '../../proxy/access-log/access-log.ts'
import { parsedHead, type RequestHead, unparsedHead } from '../../proxy/access-log/request-head.ts'
import { plainAddress } from '../../proxy/http/client-address.ts'
import { clientClosedRequest } from '../../reports/request-record.ts'
import { loggedPath } from '../server/logged-path.ts'

export class AdminAccessLog {
  readonly #log: AccessLog
  readonly #clock: Clock

  constructor(log: AccessLog, clock: Clock) {
    this.#log = log
    this.#clock = clock
  }

  /**
   * Runs before all other middleware. The line is written when the response has ended, so also for an event
   * stream.
   */
  readonly middleware: Middleware = (ctx, next) => {
    const { socket } = ctx.req
    const { remoteAddress = '', bytesWritten: writtenBefore } = socket
    const startedAt = this.#clock.monotonic()
    ctx.res.once('close', () =>
      this.#log.write({
        ...masked(parsedHead(ctx.req)),
        endedAt: this.#clock.now(),
        client: plainAddress(remoteAddress),
        user: ctx.state.caller ?? undefined,
        status: ctx.res.headersSent ? ctx.status : clientClosedRequest,
        bodyBytes: bodyBytesOf(ctx, socket.bytesWritten - writtenBefore),
        durationMs: this.#clock.monotonic() - startedAt,
        requestId: ctx.state.requestId,
      }),
    )
    return next()
  }

  /**
   * Logs a request that node:http could not parse.
   * @param response  the raw response that was sent, including its status line and headers
   */
  logUnparsable(socket: Socket, error: Error, response: string): void {
    const [head = '', body = ''] = response.split('\r\n\r\n')
    this.#log.logRejected(
      masked(unparsedHead(error)),
      socket.remoteAddress,
      Number(head.split(' ')[1]),
      body.length,
    )
  }
}

function masked(head: RequestHead): RequestHead {
  return { ...head, target: head.target && loggedPath(head.target) }
}

/**
 * @param written  bytes written to the socket; used as an estimate for a stream, although it includes headers
 *   and framing
 */
function bodyBytesOf({ method, res, response, status }: Context, written: number): number {
  if (method === 'HEAD' || !res.headersSent || status === 204 || status === 304) return 0
  return response.length ?? written
}
