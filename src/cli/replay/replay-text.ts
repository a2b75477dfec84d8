// Prints the report of a replay for people.
import type { Printer } from '../printer.ts'
import type { DifferenceGroup, ReasonGroup, ReplayReport } from './replay-tally.ts'

const neverChecked =
  'Never checked: whether credentials are still valid, settings, limits, headers, bodies, responses and target health.'

export function printReport(printer: Printer, report: ReplayReport, log: string): void {
  const { records, same, different, not_judged: notJudged, omitted, unreadable_lines: lines } = report
  const row = (count: number, text: string) => `${String(count).padStart(8)}  ${text}`
  const reasonRow = ({ count, reason, line }: ReasonGroup) => row(count, `${reason} (${log}:${line})`)
  const differences = report.differences.map((group) =>
    row(group.count, `${describe(group)}, e.g. ${group.method} ${group.path} (${log}:${group.line})`),
  )
  const sections = {
    'Different requests': omitted > 0 ? [...differences, row(omitted, 'in other groups')] : differences,
    'Not judged': report.not_judged_reasons.map(reasonRow),
    'Unreadable lines': report.unreadable_reasons.map(reasonRow),
  }
  for (const [title, rows] of Object.entries(sections))
    if (rows.length > 0) printer.plain([title, ...rows, ''].join('\n'))
  if (same + different === 0) return
  printer.plain(neverChecked)
  const total = `${records} ${records === 1 ? 'request' : 'requests'}`
  const counts = `${different} different, ${same} with the same route and outcome, ${notJudged} not judged`
  const unreadable = lines > 0 ? ` ${lines} ${lines === 1 ? 'line is' : 'lines are'} unreadable.` : ''
  printer.line(different > 0 ? 'error' : 'ok', `${total}: ${counts}.${unreadable}`)
}

function describe({ kind, route, before, after }: DifferenceGroup): string {
  const subject = route === null ? 'no route' : `route ${route}`
  if (kind === 'route') return `${subject} -> ${after === null ? 'no route' : `route ${after}`}`
  if (kind === 'service') return `${subject}: service ${before ?? 'none'} -> ${after ?? 'none'}`
  return `${subject}: ${before === null ? `another ${kind.replace('_', ' ')}` : `${before} -> ${after}`}`
}
