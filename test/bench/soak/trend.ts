// Decides whether a series of measurements grows.
import { median } from '../../support/measure.ts'

export interface Sample {
  readonly atMs: number
  readonly value: number
}

export interface Trend {
  /** Medians of the first and of the last third of the second half. */
  readonly early: number
  readonly late: number
  readonly perHour: number
}

/**
 * Leaves out the first half, in which caches fill, code is compiled, and heaps find their size. The slope is
 * the median of all slopes between two samples (Theil and Sen), which no single outlier moves.
 */
export function trendOf(samples: readonly Sample[]): Trend {
  const steady = samples.slice(Math.floor(samples.length / 2))
  const third = Math.max(1, Math.floor(steady.length / 3))
  const values = (some: readonly Sample[]) => some.map(({ value }) => value)
  const slopes = steady.flatMap((one, i) =>
    steady.slice(i + 1).map((other) => (other.value - one.value) / (other.atMs - one.atMs)),
  )
  return {
    early: median(values(steady.slice(0, third))),
    late: median(values(steady.slice(-third))),
    perHour: slopes.length > 0 ? median(slopes) * 3_600_000 : 0,
  }
}

/** Returns true if a series has grown by more than `share` of its early value, plus `noise` units. */
export function hasGrown({ early, late }: Trend, share: number, noise: number): boolean {
  return late > early * (1 + share) + noise
}
