// Adds to `troop explain` why the last requests of a route have failed, which the configuration alone cannot
// show.
import type { FailureList, Traffic } from '../../reports/cluster-activity.ts'
import type { Reference } from '../../reports/request-explanation.ts'
import { adviceFor, causeOf } from '../../reports/request-failure.ts'
import type { RequestRecord } from '../../reports/request-record.ts'
import { type AdminAccess, callAdmin, withQuery } from '../admin-client.ts'
import { agoCell } from '../cells.ts'
import { wrapped } from '../wrap.ts'

/** `troop explain --json` adds these fields to its output. */
export interface RouteFailures {
  /** All failed requests of the last five minutes, from the counters. */
  readonly recent_errors: number
  /** The list has one entry for each cause, the newest first. */
  readonly recent_failures: readonly RecentFailure[]
}

interface RecentFailure {
  readonly cause: string
  readonly advice: string
  /** The count covers only the failed requests that the nodes have listed. */
  readonly count: number
  readonly last_at: number
}

/** An older failure is of little relevance to the next request. */
const recentMs = 5 * 60_000

/**
 * Returns undefined if no request has failed lately.
 * @throws {AdminFailed}
 */
export async function readRouteFailures(
  admin: AdminAccess,
  route: string,
  nowMs: number,
): Promise<RouteFailures | undefined> {
  const query = { service_errors: true, route, status: '5xx' }
  const { body } = await callAdmin(admin, withQuery('/cluster/refusals', query))
  const failed = (body as FailureList).data.filter(({ at }) => nowMs - at < recentMs)
  if (failed.length === 0) return undefined
  const { recent } = (await callAdmin(admin, withQuery('/cluster/traffic', { route }))).body as Traffic
  return {
    // The counters leave out the quietest routes of a large gateway.
    recent_errors: Math.max(recent.errors, failed.length),
    recent_failures: [...Map.groupBy(failed, causeOf)].map(([cause, requests]) => {
      const newest = requests[0] as RequestRecord
      return { cause, advice: adviceFor(newest), count: requests.length, last_at: newest.at }
    }),
  }
}

export function failureLines(
  failures: RouteFailures,
  route: Reference,
  width: number,
  nowMs: number,
): string[] {
  const { recent_errors: count, recent_failures: causes } = failures
  const requests = count === 1 ? '1 request' : `${count} requests`
  return [
    `${requests} to this route failed in the last 5 min: troop failures --route ${route.name ?? route.id}`,
    ...causes.map(({ cause, advice, last_at }) => `${cause} (${agoCell(nowMs - last_at)}). ${advice}`.trim()),
  ].flatMap((line) => wrapped(line, width, '! '))
}
