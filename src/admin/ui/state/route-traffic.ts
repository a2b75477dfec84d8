// The recent traffic of routes, for the views that count the routes with errors.
import type { RouteTrafficList } from '../../../reports/cluster-activity.ts'
import { hasManyErrors } from '../../../reports/traffic-terms.ts'
import { type RowList, read } from './admin-client.ts'
import { revision } from './cluster.ts'
import { idsAtOnce } from './names.ts'

/**
 * Says by id whether a route exists. Views ask every few seconds, so the answers are kept until the next
 * change.
 */
const known = { revision: -1, exists: new Map<string, boolean>() }

/**
 * Nodes keep the samples of a deleted route. This leaves such a route out if it has errors, since they need
 * no action.
 */
export async function readRouteTraffic(): Promise<RouteTrafficList> {
  const list = await read<RouteTrafficList>('/cluster/traffic/routes')
  if (known.revision !== revision.peek())
    Object.assign(known, { revision: revision.peek(), exists: new Map() })
  const { exists } = known
  const ids = list.data.filter((route) => hasManyErrors(route) && !exists.has(route.id)).map(({ id }) => id)
  for (let from = 0; from < ids.length; from += idsAtOnce) {
    const asked = ids.slice(from, from + idsAtOnce)
    const found = await read<RowList>('/routes', { search: '', id: asked.join() }).catch(() => undefined)
    // A failed lookup must not hide errors.
    if (!found) break
    for (const id of asked)
      exists.set(
        id,
        found.data.some((route) => route.id === id),
      )
  }
  return { ...list, data: list.data.filter(({ id }) => exists.get(id) !== false) }
}
