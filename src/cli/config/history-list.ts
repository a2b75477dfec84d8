// Formats past changes: a line with the number, the time, the author and the message, and below it the lines
// of a plan.
import type { HistoryEntry } from '../../reports/history.ts'
import type { Paint } from '../printer.ts'
import { planLines } from './change-list.ts'
import { localTime } from './moment.ts'

/** @param entries  newest first. The newest is printed last, beside the prompt. */
export function historyLines(entries: readonly HistoryEntry[], nowMs: number, paint: Paint): string[] {
  return entries
    .toReversed()
    .flatMap((entry) => [
      '',
      headLine(entry, nowMs, paint),
      ...rowLines(entry, paint).map((line) => `  ${line}`),
    ])
    .slice(1)
}

function headLine({ position, at, actor, message }: HistoryEntry, nowMs: number, paint: Paint): string {
  const parts = [paint('bold', String(position)), localTime(Date.parse(at), nowMs), actor ?? 'unknown author']
  return [...parts, ...(message === null ? [] : [`"${message}"`])].join('  ')
}

function rowLines(entry: HistoryEntry, paint: Paint): string[] {
  const lines = planLines(entry, paint).filter((line) => line !== '')
  const others = entry.rows - entry.changes.length
  return others > 0 ? [...lines, paint('dim', `and ${others} more: troop history ${entry.position}`)] : lines
}
