// The outcome of `config apply --watch`, as JSON and as text.

import { minRequests, type Rise, totalOf } from '../../admin/history/regression-check.ts'
import { shortNodeName } from '../../base/node-name.ts'
import type { ResponseCounts } from '../../reports/cluster-activity.ts'
import type { TouchedRoute } from '../../reports/configuration-change.ts'
import type { Share, Variants } from '../../reports/traffic-terms.ts'
import type { UndoReport } from '../../reports/undo.ts'
import type { Severity } from '../printer.ts'

/**
 * Exit codes by outcome. 1 is not used, since it means that nothing was changed. With undefined, the apply's
 * exit code stays. `left` means that responses got worse but the change was left in place.
 */
export const watchExitCodes = {
  steady: undefined,
  'too-few': undefined,
  'no-routes': undefined,
  undone: 5,
  left: 6,
  lost: 6,
  unwatched: 6,
  unknown: 6,
  interrupted: 130,
} as const

/** The `watch` field of `config apply --json`. Fields are only ever added. */
export interface WatchReport {
  readonly outcome: keyof typeof watchExitCodes
  readonly watchedMs: number
  /** The responses of the routes that the change affects; null if no route was evaluated. */
  readonly before: ResponseCounts | null
  readonly after: ResponseCounts | null
  /** Only if a canary was compared with its original. */
  readonly variants?: Variants<ResponseCounts>
  readonly rises: readonly Rise[]
  /** The routes with too few requests to evaluate. */
  readonly unjudged: readonly TouchedRoute[]
  /** The nodes that did not respond. */
  readonly unanswered: readonly string[]
  readonly undo: UndoReport | null
  /** The error, if an Admin API request failed. */
  readonly failure: string | null
}

/** The commands that revert the change, and that revert its undo. */
interface UndoCommands {
  readonly change: string
  readonly undo: string
}

type WatchLine = readonly [severity: Severity, text: string, details?: readonly string[]]

/** One failing service can affect hundreds of routes. `--json` has them all. */
const listedMax = 10

export function watchingLine(routes: readonly TouchedRoute[], durationMs: number): string {
  return `Watching ${nameRoutes(routes)} for ${secondsOf(durationMs)}. Ctrl-C leaves the change in place.`
}

export function watchLines(report: WatchReport, commands: UndoCommands): WatchLine[] {
  const missing = report.unanswered.map(shortNodeName)
  const gaps: WatchLine[] =
    missing.length > 0 ? [['warn', `The figures exclude ${missing.join(', ')}, which did not respond.`]] : []
  return [...gaps, ...outcomeLines(report, commands)]
}

function outcomeLines(report: WatchReport, commands: UndoCommands): WatchLine[] {
  const { outcome, undo, failure, unjudged } = report
  const time = secondsOf(report.watchedMs)
  const stays = `The change is still in place. To undo it: ${commands.change}`
  const rises = shortened(report.rises.map(describeRise))
  switch (outcome) {
    case 'steady': {
      const quiet: WatchLine = ['warn', `Too few requests to evaluate ${nameRoutes(unjudged)} individually.`]
      const text = `No clear rise of errors or refusals in ${time}: ${describeResponses(report)}.`
      return [...(unjudged.length > 0 ? [quiet] : []), ['ok', text]]
    }
    case 'too-few': {
      const text = `Too few requests to judge in ${time}: ${describeResponses(report)}.`
      return [['warn', text, [describeRequiredTraffic(report), stays]]]
    }
    case 'no-routes':
      return [['ok', 'The change touches no route, so there is nothing to watch.']]
    case 'interrupted':
      return [['warn', `Stopped watching after ${time}.`, [stays]]]
    case 'unwatched':
      return [['error', `Not watched to the end: ${failure}`, [stays]]]
    case 'undone':
      return [
        ['error', `Undone after ${time}: responses got worse.`, [...rises, ...undoneLines(undo, commands)]],
      ]
    case 'left':
      return [
        [
          'error',
          `Responses got worse in ${time}, and the change stays.`,
          [...rises, ...notUndoneLines(undo, commands)],
        ],
      ]
    case 'lost': {
      const reason =
        'A restore or a failover has dropped the change. Check troop history before you undo anything.'
      return [['error', `Responses got worse in ${time}, and nothing was undone.`, [...rises, reason]]]
    }
    case 'unknown': {
      const reason = `The undo request got no response: ${failure ?? undo?.errors[0]?.message}`
      const remedy = `Check troop history. If the undo is not listed there: ${commands.change}`
      return [['error', `Perhaps undone: responses got worse in ${time}.`, [...rises, reason, remedy]]]
    }
  }
}

function describeRequiredTraffic({ variants, unjudged }: WatchReport): string {
  return variants || unjudged.some(({ canary }) => canary)
    ? `Each variant needs ${minRequests} requests. A caller stays on one variant, unless the canary has "hash: none".`
    : `A route needs ${minRequests} requests before the change and ${minRequests} after it.`
}

function undoneLines(undo: UndoReport | null, commands: UndoCommands): string[] {
  const opened = shortened(
    undo?.openings.map(({ message }) => `Allowed by --allow-opening: ${message}.`) ?? [],
  )
  const nodeCount = `The undo is on ${undo?.applied} of ${undo?.nodes} nodes.`
  return [...opened, `${nodeCount} To reapply the change: ${commands.undo}`]
}

function notUndoneLines(undo: UndoReport | null, commands: UndoCommands): string[] {
  const { errors = [], openings = [] } = undo ?? {}
  if (errors[0]?.code !== 'undo-opens') return errors.map(({ message }) => `It cannot be undone: ${message}`)
  return [
    ...shortened(
      openings.map(({ message }) => `An undo could allow requests that are currently rejected: ${message}.`),
    ),
    `If this is intended: ${commands.change} --allow-opening`,
  ]
}

/** `route orders: 48 of 48 requests (100 %) had errors, before 0 of 310 (0 %)` */
export function describeRise({ kind, route, before, after, isOfCanary }: Rise): string {
  const effect = {
    errors: 'had errors',
    refusals: 'were refused or given up',
    unrouted: 'found no route',
    hangs: 'still wait for a response',
    diverted: 'found no healthy target',
  }[kind]
  const subject = route ? nameRoutes([route]) : kind === 'unrouted' ? 'all traffic' : 'the quiet routes'
  const now = `${after.count} of ${after.requests} requests (${percentOf(after)}) ${effect}`
  const other = `${before.count} of ${before.requests} (${percentOf(before)})`
  return isOfCanary
    ? `the canary of ${subject}: ${now}, the original ${other}`
    : `${subject}: ${now}, before ${other}`
}

/** `310 requests, 0 % errors, 1.3 % refusals; before 1500 requests, …` */
function describeResponses({ before, after, variants }: WatchReport): string {
  if (variants)
    return `canary ${describeCounts(variants.canary)}; original ${describeCounts(variants.original)}`
  return `${describeCounts(after)}; before ${describeCounts(before)}`
}

function describeCounts(counts: ResponseCounts | null): string {
  if (!counts || totalOf(counts) === 0) return 'no requests'
  const { errors, client_errors, open, diverted } = counts
  const requests = totalOf(counts)
  const rest = `${open ? `, ${open} still open` : ''}${diverted ? `, ${diverted} without a healthy target` : ''}`
  const [failed, rejected] = [errors, client_errors].map((count) => percentOf({ count, requests }))
  return `${requests} ${requests === 1 ? 'request' : 'requests'}, ${failed} errors, ${rejected} refusals${rest}`
}

function nameRoutes(routes: readonly TouchedRoute[]): string {
  const [only] = routes
  return only && routes.length === 1 ? `route ${only.name ?? only.id}` : `${routes.length} routes`
}

function shortened(lines: readonly string[]): readonly string[] {
  if (lines.length <= listedMax) return lines
  return [...lines.slice(0, listedMax), `… and ${lines.length - listedMax} more`]
}

function percentOf({ count, requests }: Share): string {
  return `${Number(((100 * count) / requests).toFixed(1))} %`
}

function secondsOf(ms: number): string {
  return `${Math.round(ms / 1000)} s`
}
