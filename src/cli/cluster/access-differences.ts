// Says which nodes differ in an access setting.
import { joinWithAnd } from '../../base/list.ts'
import type { AccessDifference } from '../../reports/node-reports.ts'
import { shortNames } from './convergence.ts'

/** The largest group is probably right, so a large cluster needs only some of its names. */
const usualNamesMax = 3

export function describeDifference({ setting, groups }: AccessDifference): string {
  const names = shortNames(groups.flat().map((name) => ({ name })))
  const [usual = [], ...others] = groups.map((group) => group.map((name) => names.get(name) ?? name))
  const rest = usual.length - usualNamesMax
  const shown = rest > 1 ? [...usual.slice(0, usualNamesMax), `${rest} more nodes`] : usual
  const values = others.map((group) => `; another on ${joinWithAnd(group)}`).join('')
  return `${setting} differs between the nodes: one value on ${joinWithAnd(shown)}${values}`
}
