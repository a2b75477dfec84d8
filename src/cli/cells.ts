// Formats table cells: numbers, times and states.
import type { Paint } from './printer.ts'
import { unknownCell } from './table.ts'

export function countCell(count: number | null | undefined): string {
  return count === null || count === undefined ? unknownCell : String(count)
}

/** For example `0.4 ms`, `12 ms`, `3.5 s`, `2 min`. */
export function durationCell(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return unknownCell
  if (ms < 9.95) return `${ms.toFixed(1)} ms`
  if (ms < 999.5) return `${Math.round(ms)} ms`
  if (ms < 9950) return `${(ms / 1000).toFixed(1)} s`
  return formatInLargestUnit(ms)
}

/** For example `now`, `3 s ago`, `5 min ago`, `2 h ago`. */
export function agoCell(ms: number | null | undefined): string {
  if (ms === null || ms === undefined) return unknownCell
  return ms < 1000 ? 'now' : `${formatInLargestUnit(ms)} ago`
}

export function statusCell(status: string, paint: Paint): string {
  const style = statusStyles[status]
  return style === undefined ? status : paint(style, status)
}

const statusStyles: Readonly<Record<string, Parameters<Paint>[0]>> = {
  leaving: 'yellow',
  left: 'gray',
  failed: 'red',
}

/** For example `12 days`. */
export function spanCell(ms: number | null | undefined): string {
  return ms === null || ms === undefined ? unknownCell : formatInLargestUnit(ms)
}

/** Seconds up to two minutes, minutes up to two hours, hours up to two days, then days. */
function formatInLargestUnit(ms: number): string {
  const seconds = Math.floor(ms / 1000)
  if (seconds < 120) return `${seconds} s`
  const minutes = Math.floor(seconds / 60)
  if (minutes < 120) return `${minutes} min`
  const hours = Math.floor(minutes / 60)
  return hours < 48 ? `${hours} h` : `${Math.floor(hours / 24)} days`
}
