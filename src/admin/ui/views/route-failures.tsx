// The recent failures of a route's real requests. An explanation only simulates a request, so it cannot
// detect that a service is down.
import type { RecentTraffic, Traffic } from '../../../reports/cluster-activity.ts'
import { adviceFor, causeOf } from '../../../reports/request-failure.ts'
import type { RequestRecord } from '../../../reports/request-record.ts'
import { lastFailureOf, readRejections } from '../parts/rejections.tsx'
import { read } from '../state/admin-client.ts'
import { keepPolling, useLoad } from '../state/loading.ts'
import { ago, counted, formatInteger } from '../words/numbers.ts'

export interface RouteFailures extends RecentTraffic {
  readonly route: string
  readonly last: RequestRecord
}

/** Returns undefined if no request of the route with this id has failed in the last 5 minutes. */
export function useRouteFailures(route: string | undefined): RouteFailures | undefined {
  const { data } = useLoad(async () => (route ? readFailures(route) : undefined), [route], keepPolling)
  return data?.route === route ? data : undefined
}

async function readFailures(route: string): Promise<RouteFailures | undefined> {
  const { recent } = await read<Traffic>('/cluster/traffic', { route })
  if (recent.errors === 0) return undefined
  const last = lastFailureOf(route, (await readRejections({ route, status: '5xx' })).data)
  return last && { ...recent, route, last }
}

export function FailureNote({ failures: { errors, requests, last } }: { readonly failures: RouteFailures }) {
  return (
    <span class="line">
      In the last 5 minutes,{' '}
      <b>
        {formatInteger(errors)} of {counted(requests, 'request')}
      </b>{' '}
      to this route failed. The last failure was {ago(last.at)}, when <b>{causeOf(last)}</b>.{' '}
      {adviceFor(last)}
    </span>
  )
}
