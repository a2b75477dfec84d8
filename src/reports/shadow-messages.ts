// Formats the report of a shadow run (a planned change, tested against live requests) as readable lines.
import { joinWithAnd } from '../base/list.ts'
import { escapeControls } from '../base/text.ts'
import type { Reference } from './request-explanation.ts'
import { lacksOperation, sectionOf } from './shadow-groups.ts'
import type { MessageDifference, MissingNode, ShadowReport, ShadowSide } from './shadow-report.ts'

type Group = ShadowReport['groups'][number]

/** The most names, or groups of a section, to print. The JSON output has all of them, and longer paths. */
const shownMax = 10
const pathCharactersMax = 60

const missingNodeLabels: Readonly<Record<MissingNode['state'], string>> = {
  silent: 'No answer',
  busy: 'Busy with another shadow run',
  interrupted: 'Interrupted by a reload or a blocked worker',
  unasked: 'Not asked, as the run ended on the first node',
}

export function shadowLines(report: ShadowReport, nameNode: (name: string) => string): string[] {
  const { answered, nodes, compared, requests, groups } = report
  const [some, all] = [compared, requests].map((count) => count.toLocaleString('en'))
  const { guard_changes = [], unjudged = [], assumed = [], reasons = [] } = report
  const named = new Set([...unjudged, ...assumed.map((name) => `the answers of ${name}`)])
  const markOf = (code: string) => (reasons.some((reason) => reason.code === code) ? '!' : '~')
  const sections = [...Map.groupBy(groups, sectionOf).values()]
  const shown = sections.flatMap((section) => section.slice(0, shownMax))
  return [
    `Shadowed on ${answered} of ${nodes} nodes: ${some} of ${all} requests.`,
    ...groups.filter((group) => shown.includes(group)).flatMap(groupLines),
    ...(groups.length > shown.length
      ? [`  And ${groups.length - shown.length} more groups, which --json lists.`]
      : []),
    ...listLine('Affects security', guard_changes, markOf('guard-changes')),
    ...listLine('May reject requests, and could not be tested', unjudged, markOf('unjudged')),
    ...(groups.length + guard_changes.length + unjudged.length === 0
      ? [`  ${describeNoDifference(report)}`]
      : []),
    ...listLine('Not asked, and assumed to let requests pass', assumed),
    ...listLine(
      'Not judged',
      report.not_judged.filter((gap) => !named.has(gap)),
    ),
    ...listLine(
      'No requests',
      report.idle_routes.map((route) => `route ${nameOf(route)}`),
    ),
    ...[...Map.groupBy(report.unanswered, ({ state }) => state)].flatMap(([state, missing]) =>
      listLine(
        missingNodeLabels[state],
        missing.map(({ node }) => nameNode(node)),
      ),
    ),
    ...reasons.map(({ message, hint }) => `${message} ${hint}`),
  ].map((line) => escapeControls(line))
}

function describeNoDifference({ compared, reasons, assumed = [] }: ShadowReport): string {
  if (compared === 0) return 'Nothing is known about this change.'
  if (!reasons) return 'These requests keep their routes.'
  const limit = assumed.length > 0 ? ', as far as their plugins could be asked' : ''
  return `The compared requests keep their route, address, headers and status at the gateway${limit}.`
}

function groupLines(group: Group): string[] {
  const { stops, share, without, differs, is_certain, is_mixed, validation, other_examples = [] } = group
  const percent = share < 0.01 ? '<1' : String(Math.round(100 * share))
  const parts = [
    `${is_certain ? '' : 'probably '}${effectOf(group)}`,
    isFlagged(group) && `flagged by ${validation?.plugin}`,
    differs && `with a change of ${changedParts(differs)}`,
    without.length > 0 && `without ${without.join(' and ')}`,
    is_mixed && 'or likewise on other routes',
  ]
  const lead = `${stops ? '!' : '~'} ${percent.padStart(3)} % `
  const others = other_examples.filter((example) => example !== validation?.operation).map(shorten)
  const details = [validation?.rule, others.length > 0 && `also ${others.join(', ')}`]
  return [
    `${lead}${parts.filter((part) => part).join(', ')}: ${exampleOf(group)}`,
    ...details.flatMap((detail) => (detail ? ' '.repeat(lead.length) + detail : [])),
  ]
}

/** True if a validator only reports these requests as invalid, without rejecting them. */
function isFlagged({ validation, before, after }: Group): boolean {
  return validation !== undefined && ![before.plugin, after.plugin].includes(validation.plugin)
}

function exampleOf(group: Group): string {
  const { validation, method, path } = group
  if (!path && (!method || lacksOperation(group))) return 'paths that are not listed'
  return validation?.operation ?? `${method} ${shorten(path)}`.trim()
}

function shorten(path: string): string {
  return path.length > pathCharactersMax ? `${path.slice(0, pathCharactersMax).toWellFormed()}…` : path
}

function changedParts({ parts, headers, response_headers }: MessageDifference): string {
  return joinWithAnd([
    ...parts,
    ...headers.map((name) => `header ${name}`),
    ...response_headers.map((name) => `response header ${name}`),
  ])
}

function effectOf({ kind, before, after, differs }: Group): string {
  const [from, to] = [nameOf(before.route), nameOf(after.route)]
  const isRerouted = before.route && from !== to
  const routeLabel = after.route ? `route ${to}${isRerouted ? ` (now ${from})` : ''}` : 'no route'
  const services = `from service ${nameOf(before.service)} to ${nameOf(after.service)}`
  switch (kind) {
    case 'slow':
      return `block a worker for more than 100 ms, probably by a pattern, and reach ${routeLabel}`
    case 'unrouted':
      return `lose route ${from} and get ${describeResponse(after)}`
    case 'moved': {
      const way = isRerouted ? `from route ${from} to ${to} and ${services}` : `${services} on ${routeLabel}`
      const now = before.status === null ? '' : ` (now ${describeResponse(before)})`
      return `go ${way}${now}${after.status === null ? '' : `, and get ${describeResponse(after)}`}`
    }
    case 'refused':
    case 'admitted':
    case 'status': {
      const now = before.status === null || differs ? '' : ` instead of getting ${describeResponse(before)}`
      return `${after.status === null ? 'pass' : `get ${describeResponse(after)}`} on ${routeLabel}${now}`
    }
    case 'unauthenticated':
    case 'unguarded':
      return `pass on ${routeLabel}`
    case 'address':
      return `reach service ${nameOf(after.service)} ${differs?.parts.includes('targets') ? 'on' : 'at another URL, on'} ${routeLabel}`
    case 'path':
      return `reach service ${nameOf(after.service)}${differs ? '' : ' with another path or Host,'} on ${routeLabel}`
    case 'rerouted':
      return `go from route ${from} to ${to}`
  }
}

function describeResponse({ status, plugin, lacks_target }: ShadowSide): string {
  if (lacks_target) return `${status} for lack of healthy targets`
  return plugin ? `${status} from ${plugin}` : String(status)
}

function nameOf(row: Reference | null): string {
  return row ? (row.name ?? row.id) : '(none)'
}

function listLine(title: string, names: readonly string[], mark = ' '): string[] {
  const rest = names.length > shownMax ? `; and ${names.length - shownMax} more` : ''
  return names.length > 0 ? [`${mark} ${title}: ${names.slice(0, shownMax).join('; ')}${rest}.`] : []
}
