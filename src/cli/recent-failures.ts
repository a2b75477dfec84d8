// Adds to `troop explain` why the last requests of a route have failed, which the configuration alone cannot
// tell.
import type { RefusedRequest } from '../reports/cluster-activity.ts'
import { adviceFor, causeOf } from '../reports/request-failure.ts'
import { type AdminAccess, askAdmin } from './admin-client.ts'
import { agoCell } from './cells.ts'
import { wrapped } from './wrap.ts'

export interface RecentFailure {
  readonly cause: string
  readonly advice: string
  /** Among the last 100 refused or failed requests of each node. */
  readonly count: number
  readonly last_at: number
}

/** An older failure says little about the next request. */
const recentMs = 5 * 60_000

/**
 * Returns one entry for each cause of a status from 500, the newest first.
 * @throws {AdminFailed}
 */
export async function readRecentFailures(
  admin: AdminAccess,
  route: string,
  nowMs: number,
): Promise<RecentFailure[]> {
  const { body } = await askAdmin(admin, '/cluster/refusals?service_errors=true')
  const failed = (body as { data: RefusedRequest[] }).data.filter(
    (request) => request.route?.id === route && request.status >= 500 && nowMs - request.at < recentMs,
  )
  return [...Map.groupBy(failed, causeOf)].map(([cause, requests]) => {
    const newest = requests[0] as RefusedRequest
    return { cause, advice: adviceFor(newest), count: requests.length, last_at: newest.at }
  })
}

export function failureLines(failures: readonly RecentFailure[], width: number, nowMs: number): string[] {
  return failures.flatMap(({ cause, advice, count, last_at }) => {
    const requests =
      count === 1 ? '1 request of this route failed' : `${count} requests of this route failed, the last`
    return wrapped(`${requests} ${agoCell(nowMs - last_at)}: ${cause}. ${advice}`.trim(), width, '! ')
  })
}
