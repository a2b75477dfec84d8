// Messages about nodes whose settings or plugins differ from those of the other nodes.
import { joinWithAnd } from '../base/list.ts'
import { shortNames, shortNodeName } from '../base/node-name.ts'
import { escapeControls } from '../base/text.ts'
import type { AccessDifference, DegradedNode } from './node-reports.ts'

/**
 * The maximum number of nodes that a message lists by name. The loss of a control plane can make hundreds of
 * nodes fail at once.
 */
export const namedMax = 10

/** The largest group is probably right, so a large cluster needs only some of its names. */
const majorityNamesMax = 3

export function describeDifference({ setting, groups }: AccessDifference): string {
  const names = shortNames(groups.flat().map((name) => ({ name })))
  const [majority = [], ...others] = groups.map((group) => group.map((name) => names.get(name) ?? name))
  const rest = majority.length - majorityNamesMax
  const shown = rest > 1 ? [...majority.slice(0, majorityNamesMax), `${rest} more nodes`] : majority
  const values = others.map((group) => `; another on ${joinWithAnd(group)}`).join('')
  return `${setting} differs between the nodes: one value on ${joinWithAnd(shown)}${values}`
}

/** Returns one message for all nodes that lack the same plugins. */
export function describeDegradedNodes(degraded: readonly DegradedNode[]): string[] {
  const byCause = Map.groupBy(degraded, ({ missingPlugins }) => missingPlugins.toSorted().join(', '))
  return [...byCause].map(([plugins, nodes]) => {
    const named = nodes.slice(0, namedMax).map(({ name }) => shortNodeName(name))
    const subject = `${named.join(', ')}${nodes.length > namedMax ? ` and ${nodes.length - namedMax} more` : ''}`
    return plugins
      ? `Requests get 503 on ${subject} because a plugin is missing: ${escapeControls(plugins)}.`
      : `Some entities cannot run on ${subject}; "troop status" there lists them.`
  })
}
