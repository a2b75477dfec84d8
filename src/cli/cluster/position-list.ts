// Formats the log positions of all members.
import type { ClusterPositions, MemberPosition } from '../../reports/node-reports.ts'
import { agoCell, countCell, durationCell } from '../cells.ts'
import { type Column, tableLines } from '../table.ts'

/** Delivery paths of a change, in the order of attempts. */
const paths = ['write', 'push', 'notify', 'pull', 'peer'] as const

const columns: readonly Column<MemberPosition>[] = [
  { title: 'name', cell: ({ name }) => name },
  { title: 'applied', cell: ({ applied }) => countCell(applied), align: 'right' },
  { title: 'lag', cell: ({ lag }) => countCell(lag), align: 'right' },
  { title: 'up to date', cell: ({ freshnessMs }) => agoCell(freshnessMs), align: 'right' },
  ...paths.map(
    (path): Column<MemberPosition> => ({
      title: path,
      cell: ({ propagationMs }) => durationCell(propagationMs[path]),
      align: 'right',
    }),
  ),
]

export function positionLines({ head, digest, members }: ClusterPositions): string[] {
  return [`head ${head}, digest ${digest}`, '', ...tableLines(members, columns)]
}
