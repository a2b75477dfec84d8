// Formats the reachability between nodes.
import type { NodeReachability, PeerRoundTrip } from '../../reports/node-reports.ts'
import { durationCell } from '../cells.ts'
import type { Paint } from '../printer.ts'
import { type Column, tableLines } from '../table.ts'

/** Fits on a terminal. For more nodes, each gets a line instead. */
const matrixNodesMax = 10

/** A failed round trip. */
export interface BrokenLink {
  readonly from: string
  readonly to: string
  readonly why: string
}

export function brokenLinks(reaches: readonly NodeReachability[]): BrokenLink[] {
  return reaches.flatMap(({ name: from, links }) =>
    links
      .filter(({ roundTripMs }) => roundTripMs === null)
      .map(({ to, error = 'it does not answer' }) => ({ from, to, why: error })),
  )
}

/**
 * Returns one message per target node and reason. Links from a node that could not be queried are omitted
 * unless there are no others.
 */
export function brokenLinkMessages(
  broken: readonly BrokenLink[],
  names: ReadonlyMap<string, string>,
): string[] {
  const short = (name: string) => names.get(name) ?? name
  const tried = broken.filter(({ why }) => !why.startsWith('it could not be asked'))
  const groups = Map.groupBy(tried.length > 0 ? tried : broken, ({ to, why }) => `${short(to)}: ${why}`)
  return [...groups].map(
    ([end, links]) => `${links.map(({ from }) => short(from)).join(', ')} cannot reach ${end}`,
  )
}

export function reachLines(reaches: readonly NodeReachability[], paint: Paint): string[] {
  const dataPlanes = reaches.filter(({ isDataPlane }) => isDataPlane)
  const columns: readonly Column<NodeReachability>[] = [
    { title: 'data plane', cell: ({ name }) => name },
    { title: 'address', cell: ({ address }) => address },
    { title: 'round trip', cell: ({ links }) => roundTripCell(links[0], paint), align: 'right' },
  ]
  return [
    ...meshLines(
      reaches.filter(({ isDataPlane }) => !isDataPlane),
      paint,
    ),
    ...(dataPlanes.length > 0 ? ['', ...tableLines(dataPlanes, columns)] : []),
  ]
}

/** The numbered nodes, then a matrix of round trips, or a summary for many nodes. */
function meshLines(reaches: readonly NodeReachability[], paint: Paint): string[] {
  const named: readonly Column<NodeReachability>[] = [
    { title: 'name', cell: ({ name }) => name },
    { title: 'address', cell: ({ address }) => address },
  ]
  if (reaches.length > matrixNodesMax) return tableLines(reaches, [...named, ...summaryColumns(paint)])
  const numbered = (title: string): Column<NodeReachability> => {
    return { title, cell: (_, i) => String(i + 1), align: 'right' }
  }
  const trips = reaches.map((to, i): Column<NodeReachability> => {
    return { title: `to ${i + 1}`, cell: (from) => tripCell(from, to, paint), align: 'right' }
  })
  return [
    ...tableLines(reaches, [numbered('node'), ...named]),
    '',
    ...tableLines(reaches, [numbered('from'), ...trips]),
  ]
}

function tripCell({ name, links }: NodeReachability, other: NodeReachability, paint: Paint): string {
  if (other.name === name) return '·'
  return roundTripCell(
    links.find(({ to }) => to === other.name),
    paint,
  )
}

function roundTripCell(trip: PeerRoundTrip | undefined, paint: Paint): string {
  const { roundTripMs = null } = trip ?? {}
  return roundTripMs === null ? paint('red', 'fails') : durationCell(roundTripMs)
}

function summaryColumns(paint: Paint): Column<NodeReachability>[] {
  const sortedTrips = ({ links }: NodeReachability) =>
    links.flatMap(({ roundTripMs }) => roundTripMs ?? []).sort((a, b) => a - b)
  const reachedCell = (node: NodeReachability) => {
    const [reached, all] = [sortedTrips(node).length, node.links.length]
    return reached < all ? paint('red', `${reached} of ${all}`) : `${reached} of ${all}`
  }
  const medianCell = (node: NodeReachability) => {
    const trips = sortedTrips(node)
    return durationCell(trips[Math.floor(trips.length / 2)])
  }
  return [
    { title: 'reaches', cell: reachedCell, align: 'right' },
    { title: 'median', cell: medianCell, align: 'right' },
    { title: 'slowest', cell: (node) => durationCell(sortedTrips(node).at(-1)), align: 'right' },
  ]
}
