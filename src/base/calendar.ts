// Calendar periods for counters. Each second, minute, hour, day, month and year is a window, in UTC.

/** Sorted by length. Each window lies within one window of every longer period. */
export const periods = ['second', 'minute', 'hour', 'day', 'month', 'year'] as const

export type Period = (typeof periods)[number]

export type PerPeriod<T> = Readonly<Record<Period, T>>

/** @param values  in the order of `periods` */
export function perPeriod<T>([second, minute, hour, day, month, year]: readonly T[]): PerPeriod<T> {
  return { second, minute, hour, day, month, year } as PerPeriod<T>
}

/** Periods of fixed length. */
const lengthsMs = { second: 1000, minute: 60_000, hour: 3_600_000, day: 86_400_000 }

/**
 * Numbers of the windows that contain `nowMs` (since 1970), in the order of `periods`. Each is below 2³² and
 * unique within its period.
 */
export function windowsAt(nowMs: number): readonly number[] {
  const date = new Date(nowMs)
  const year = date.getUTCFullYear()
  const fixed = Object.values(lengthsMs).map((lengthMs) => Math.floor(nowMs / lengthMs))
  return [...fixed, year * 12 + date.getUTCMonth(), year]
}

/** Start of the window of `period` that contains `nowMs`, in ms since 1970. */
export function windowStartsAt(period: Period, nowMs: number): number {
  if (period !== 'year' && period !== 'month')
    return Math.floor(nowMs / lengthsMs[period]) * lengthsMs[period]
  const date = new Date(nowMs)
  return Date.UTC(date.getUTCFullYear(), period === 'year' ? 0 : date.getUTCMonth())
}

/** End of the window of `period` that contains `nowMs`, in ms since 1970. */
export function windowEndsAt(period: Period, nowMs: number): number {
  if (period !== 'year' && period !== 'month')
    return (Math.floor(nowMs / lengthsMs[period]) + 1) * lengthsMs[period]
  const date = new Date(nowMs)
  const isYear = period === 'year'
  return Date.UTC(date.getUTCFullYear() + (isYear ? 1 : 0), isYear ? 0 : date.getUTCMonth() + 1)
}
