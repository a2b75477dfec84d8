// Shows how long a change took to reach each node. Each node has a horizontal line, with a gap from the write
// until the node applied the change.
import type { Change, MemberDetails } from '../../../reports/cluster-activity.ts'
import { now } from '../state/clock.ts'
import { nodes } from '../state/cluster.ts'
import { nodeName } from '../words/node-name.ts'
import { counted, duration, formatInteger } from '../words/numbers.ts'

/**
 * The smallest delay above the median that counts as late. Times are rounded to milliseconds, so twice a
 * median of 1 ms does not indicate a problem.
 */
const lateAfterMs = 5
const hourMs = 3_600_000

/** More lines are too many to read. */
const maxLines = 12
/** The loss of a control plane can make hundreds of nodes fail at once. */
const maxProblemLines = 24

export function hasChange({ name, applied }: MemberDetails, change: Change): boolean {
  return name in change.nodes || (applied ?? -1) >= change.position
}

/** True while a live node has not applied a recent change, so that its arrival time is still expected. */
export function isPropagating(change: Change | undefined): boolean {
  const isNew = change !== undefined && now.peek() - change.event.at < 5000
  return isNew && nodes.peek().some((node) => node.status === 'alive' && !hasChange(node, change))
}

/** True if `ms` is more than twice the node's median of the last hour. */
export function isLate(node: string, ms: number, changes: readonly Change[]): boolean {
  const recent = changes.filter(({ event }) => now.peek() - event.at < hourMs)
  const times = recent.flatMap((change) => change.nodes[node] ?? []).sort((a, b) => a - b)
  const median = times[Math.floor(times.length / 2)]
  return median !== undefined && ms > Math.max(2 * median, median + lateAfterMs)
}

/** Returns the ms of the slowest node; undefined for a change whose times the nodes no longer keep. */
export function slowestMs({ nodes }: Change): number | undefined {
  const times = Object.values(nodes)
  return times.length > 0 ? Math.max(...times) : undefined
}

/**
 * Returns the nodes that have applied the change but have no arrival time for it, because they started later
 * or keep only newer times.
 */
export function untimedNodes(change: Change): readonly MemberDetails[] {
  return nodes.value.filter((node) => hasChange(node, change) && !(node.name in change.nodes))
}

/**
 * True if the node loaded the change at startup: it started after a change that other nodes received live.
 * Membership changes are excluded, since nodes that join together miss each other's join events.
 */
export function wasLoadedAtStartup(
  { name, uptime_ms: uptime }: MemberDetails,
  { event, nodes }: Change,
): boolean {
  const isMissed = !(name in nodes) && Object.keys(nodes).length > 0 && event.entity !== 'nodes'
  return isMissed && uptime !== null && now.peek() - uptime > event.at
}

/**
 * Returns how many changes a node is missing. A failed node may have acknowledged changes to other nodes
 * since it last reported to this one, so those are subtracted.
 */
export function lagOf({ name, applied, lag }: MemberDetails, changes: readonly Change[]): number | null {
  const newest = changes.find((change) => name in change.nodes)?.position ?? 0
  return lag === null || applied === null ? lag : Math.max(0, lag - Math.max(0, newest - applied))
}

/**
 * Chooses which nodes of a large cluster get a line: those with problems, then the slowest. `rest` summarizes
 * the others.
 */
export function chooseLines(change: Change | undefined, problemNodes: readonly MemberDetails[]) {
  const all = nodes.value
  const hasProblem = new Set(problemNodes)
  const msOf = (node: MemberDetails) =>
    hasProblem.has(node) ? Number.MAX_VALUE : (change?.nodes[node.name] ?? 0)
  const others = all.toSorted((one, other) => msOf(other) - msOf(one))
  const shown = others.splice(0, Math.max(maxLines, Math.min(problemNodes.length, maxProblemLines)))
  const lines = all.filter((node) => shown.includes(node))
  if (!others[0]) return { lines, rest: '' }
  const hidden = problemNodes.length - maxProblemLines
  const state =
    hidden > 0
      ? `${formatInteger(hidden)} of them failed or lagging`
      : `all within ${duration(msOf(others[0]))}`
  return { lines, rest: `And ${counted(others.length, 'more node')}, ${state}. ` }
}

interface ArrivalCellProps {
  readonly node: MemberDetails
  readonly change: Change
  /** Recent changes, used to compute the node's median. */
  readonly changes: readonly Change[]
  readonly isLarge: boolean
  /** True if the node failed after this change. */
  readonly stops?: boolean
  readonly unit?: string
}

/** The cell of a node that has the change, or is expected to get it. */
export function ArrivalCell({ node, change, changes, isLarge, stops = false, unit = '' }: ArrivalCellProps) {
  if (!hasChange(node, change))
    return (
      <td class="at waits">
        <b>{isLarge ? 'waiting' : '…'}</b>
      </td>
    )
  const ms = change.nodes[node.name]
  const late = ms !== undefined && isLate(node.name, ms, changes)
  const classes = {
    at: true,
    new: isLarge,
    writer: change.writer === node.name,
    late,
    stops,
    untimed: ms === undefined,
    away: wasLoadedAtStartup(node, change),
  }
  return (
    <td
      class={Object.entries(classes)
        .flatMap(([name, isSet]) => (isSet ? name : []))
        .join(' ')}
      style={{ '--t': ms ?? 0 }}
    >
      {ms === undefined ? (
        <span class={classes.away ? undefined : 'hidden'}>
          {classes.away ? 'at startup' : 'applied, time unknown'}
        </span>
      ) : (
        <span>
          {late && '! '}
          {ms < 2000 ? `${formatInteger(ms)}${unit}` : duration(ms)}
        </span>
      )}
      {stops && <i aria-hidden="true">×</i>}
    </td>
  )
}

interface ArrivalsProps {
  readonly change: Change
  readonly changes?: readonly Change[]
  readonly isLarge?: boolean
}

/** One change on every node. */
export function Arrivals({ change, changes = [], isLarge = false }: ArrivalsProps) {
  const lacking = nodes.value.filter((node) => !hasChange(node, change))
  const { lines, rest } = chooseLines(change, lacking)
  return (
    <>
      <table
        class={isLarge ? 'lines one big' : 'lines one'}
        style={{ '--most': Math.max(10, slowestMs(change) ?? 0) }}
        aria-label="Time to apply the change on each node, in ms"
      >
        <tbody>
          {lines.map((node) => {
            const isFailedAndMissing = node.status === 'failed' && lacking.includes(node)
            return (
              <tr key={node.name}>
                <th scope="row" class={isFailedAndMissing ? 'fail' : undefined}>
                  <b title={node.name}>{nodeName(node.name)}</b>
                </th>
                {isFailedAndMissing ? (
                  <td class="gone">× missing this change</td>
                ) : (
                  <ArrivalCell
                    node={node}
                    change={change}
                    changes={changes}
                    isLarge={isLarge}
                    unit={isLarge ? '' : ' ms'}
                  />
                )}
              </tr>
            )
          })}
        </tbody>
      </table>
      {(isLarge || rest) && (
        <p class="under">
          {rest}
          {isLarge && 'Times are in milliseconds after the write. The dot marks the node that received it.'}
        </p>
      )}
    </>
  )
}
