// The recent traffic of routes, for the views that count the routes with errors.
import type { RouteTrafficList } from '../../../reports/cluster-activity.ts'
import { hasManyErrors } from '../../../reports/traffic-terms.ts'
import { type RowList, read } from './admin-client.ts'
import { revision } from './cluster.ts'
import { maxIdsPerRequest } from './names.ts'

/**
 * Caches whether a route exists, by id. Views poll every few seconds, so the results are kept until the next
 * change.
 */
const existenceCache = { revision: -1, exists: new Map<string, boolean>() }

/**
 * Nodes keep the samples of a deleted route. This leaves such a route out if it has errors, since they need
 * no action.
 */
export async function readRouteTraffic(): Promise<RouteTrafficList> {
  const list = await read<RouteTrafficList>('/cluster/traffic/routes')
  if (existenceCache.revision !== revision.peek())
    Object.assign(existenceCache, { revision: revision.peek(), exists: new Map() })
  const { exists } = existenceCache
  const ids = list.data.filter((route) => hasManyErrors(route) && !exists.has(route.id)).map(({ id }) => id)
  for (let from = 0; from < ids.length; from += maxIdsPerRequest) {
    const batch = ids.slice(from, from + maxIdsPerRequest)
    const found = await read<RowList>('/routes', { search: '', id: batch.join() }).catch(() => undefined)
    // A failed lookup must not hide errors.
    if (!found) break
    for (const id of batch)
      exists.set(
        id,
        found.data.some((route) => route.id === id),
      )
  }
  return { ...list, data: list.data.filter(({ id }) => exists.get(id) !== false) }
}
