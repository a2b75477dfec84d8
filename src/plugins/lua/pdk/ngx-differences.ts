// Some calls return less in Troop than in nginx. The code can continue with that result, so Troop logs a
// warning instead of raising an error.
import { memoize } from '../../../base/memoize.ts'
import { Refusal } from '../../api/plugin.ts'
import { beforeUpstream, type PdkContext } from './context.ts'

const reported = memoize((_thread: object) => new Set<string>())

/** Logs a difference once for each plugin and worker. */
export function warnOfDifference(
  { thread, owner, host, phase, state }: PdkContext,
  difference: string,
): void {
  const key = `${owner.name} ${difference}`
  if (reported(thread).has(key)) return
  reported(thread).add(key)
  const logger = owner.logger ?? host.logger
  logger.warn('Lua gets another result than in Kong', { difference, phase, route: state?.request.route?.id })
}

/** Returns the request's body if Lua has read it, or if it was copied on its way upstream. */
export function knownBodyOf(context: PdkContext, name: string): Buffer | undefined {
  rejectSkippedBody(context)
  const { request, response, record } = context.state ?? {}
  const body = context.state?.body ?? request?.sentBody
  if (
    !body &&
    request?.incoming.body &&
    request.substitute?.kind !== 'cache' &&
    (response?.head?.source === 'service' || record?.source === 'upstream')
  )
    warnOfDifference(
      context,
      `${name} has no body because it was sent to the service without being fully buffered`,
    )
  return body
}

/**
 * Rejects the request if `get_body` has skipped a large body. A security plugin that reads the body
 * afterwards would mistake nil for a request without one.
 */
export function rejectSkippedBody({ state, phase }: PdkContext): void {
  if (state?.isBodySkipped && !state.body && beforeUpstream.includes(phase))
    throw new Refusal(413, 'Payload too large', { Connection: 'close' })
}
