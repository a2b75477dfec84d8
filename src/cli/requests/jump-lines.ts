// The lines with which `troop status` reports a route whose rejections have jumped.
import { escapeControls } from '../../base/text.ts'
import type { RejectionJump } from '../../reports/cluster-activity.ts'
import type { Rejected } from '../../reports/traffic-terms.ts'
import { shellWord } from '../dev/shell.ts'

export function describeJump(jump: RejectionJump): [text: string, remedies: string[]] {
  const { route, plugin, since, before, after, change } = jump
  const name = route.name ?? route.id
  const percent = ({ count, requests }: Rejected) => `${Math.round((100 * count) / requests)}%`
  const time = new Date(since).toTimeString().slice(0, 5)
  const text = `rejections by ${plugin ?? 'Troop'} on route ${name} jumped from ${percent(before)} to ${percent(after)} at ${time}`
  const reasons = `see the requests: troop failures --route ${shellWord(name)} --status 4xx`
  if (!change) return [text, [reasons]]
  const what = `${change.operation} in ${change.entity.replace(/^gateway_/, '')}`
  const author = change.actor ? ` by ${escapeControls(change.actor)}` : ''
  return [
    `${text}, after change ${change.position} (${what}${author})`,
    [reasons, `if that was a mistake: troop undo ${change.position}`],
  ]
}
