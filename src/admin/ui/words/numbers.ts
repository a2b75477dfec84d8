// Formats numbers, times and lists for the Admin UI.
import { now } from '../state/clock.ts'

/** Separates a number from its unit, and allows no line break. */
const nonBreakingSpace = '\u00a0'

export function formatInteger(value: number): string {
  return String(Math.round(value)).replace(/\B(?=(\d{3})+$)/g, ',')
}

/** Formats a measurement, with about two significant digits below 10. */
export function formatAmount(value: number): string {
  if (value >= 10) return formatInteger(value)
  return value > 0 && value < 0.01
    ? `<${nonBreakingSpace}0.01`
    : String(Number(value.toFixed(value < 1 ? 2 : 1)))
}

export function counted(count: number, noun: string): string {
  return `${formatInteger(count)} ${count === 1 ? noun : `${noun.replace(/(?<=[^aeiou])y$/, 'ie')}s`}`
}

export function percent(part: number | null | undefined, all: number | null | undefined): string {
  return all ? `${formatAmount((100 * (part ?? 0)) / all)}%` : 'none'
}

const units = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const

export function duration(ms: number): string {
  // The smaller unit stays until there are two of the larger one.
  const [unit, length] = units.find(([unit, length]) => ms >= length * (unit === 'min' ? 1 : 2)) ?? ['ms', 1]
  return `${unit === 'ms' ? formatAmount(ms) : formatInteger(Math.floor(ms / length))}${nonBreakingSpace}${unit}`
}

export function ago(at: number): string {
  const ms = now.value - at
  return ms < 2000 ? 'just now' : `${duration(ms)} ago`
}

/** `21:41:07`, in the viewer's time zone. */
export function formatTimeWithSeconds(at: number): string {
  return new Date(at).toTimeString().slice(0, 8)
}

export function formatTime(at: number): string {
  return formatTimeWithSeconds(at).slice(0, 5)
}

export function formatDay(at: number): string {
  const [date, today] = [new Date(at), new Date(now.peek())]
  if (date.toDateString() === today.toDateString()) return 'Today'
  const year = date.getFullYear() === today.getFullYear() ? undefined : 'numeric'
  return date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short', year })
}

/** Formats the time if it is today, and otherwise the day. */
export function formatTimeOrDay(at: number): string {
  return formatDay(at) === 'Today' ? formatTime(at) : formatDay(at)
}

/**
 * Formats a list as `a, b and c`. Longer lists are truncated.
 * @param total  the full count, if `names` has only the first few
 */
export function listed(names: readonly string[], most = 3, total = names.length): string {
  const parts =
    names.length > most ? [...names.slice(0, most - 1), `${formatInteger(total - most + 1)} more`] : names
  return [parts.slice(0, -1).join(', '), ...parts.slice(-1)].filter((part) => part).join(' and ')
}

export function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

/**
 * Prefixes `a` or `an`. The capital letters in the pattern cover abbreviations: an ACL group, an HMAC secret,
 * an OAuth application.
 */
export function withArticle(noun: string): string {
  return `${/^(?!us[ae])[aeiouAHO]/.test(noun) ? 'an' : 'a'} ${noun}`
}
