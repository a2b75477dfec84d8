// Formats the reachability between nodes.
import type { NodeReachability } from '../../reports/node-reports.ts'
import { tookCell } from '../cells.ts'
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

/** The numbered nodes, then a matrix of round trips, or a summary for many nodes. */
export function reachLines(reaches: readonly NodeReachability[], paint: Paint): string[] {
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
  const { roundTripMs = null } = links.find(({ to }) => to === other.name) ?? {}
  return roundTripMs === null ? paint('red', 'fails') : tookCell(roundTripMs)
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
    return tookCell(trips[Math.floor(trips.length / 2)])
  }
  return [
    { title: 'reaches', cell: reachedCell, align: 'right' },
    { title: 'median', cell: medianCell, align: 'right' },
    { title: 'slowest', cell: (node) => tookCell(sortedTrips(node).at(-1)), align: 'right' },
  ]
}
