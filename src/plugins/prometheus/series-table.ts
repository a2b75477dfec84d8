// Series that workers count and the agent adds up. Each scrape takes what the workers have counted since the one before, so a
// worker that dies loses no more than that.
import type { Clock } from '../../base/clock.ts'
import { Histogram } from '../../base/histogram.ts'
import type { SeriesMetric, SeriesWriter } from '../../plugin-api/plugin.ts'
import { seriesMetrics } from './metrics.ts'

/** Some 15 MB in the agent, if most are histograms. Prometheus would take minutes for many more. */
const seriesMax = 10_000

/** Series that have not grown for so long make room for others. Prometheus sees a restart of the counter if they come back. */
const idleMs = 3_600_000

/** These labels have any number of values. Series beyond the limit are summed with `other` in their place. */
const summedLabels = ['service', 'route', 'consumer']

/** The increment of one series. */
export interface SeriesGrowth {
  readonly metric: string
  readonly labels: readonly string[]
  /** The sum of a counter, or the numbers of a histogram (base/histogram.ts). */
  readonly numbers: Float64Array
}

interface CountedSeries extends SeriesGrowth {
  /** By the monotonic clock: the last merge, or the beginning. */
  grownAt: number
}

export class SeriesTable implements SeriesWriter {
  readonly #clock: Clock
  readonly #max: number
  readonly #series = new Map<string, CountedSeries>()
  #sweptAt = Number.NEGATIVE_INFINITY
  #summed = 0

  constructor(clock: Clock, max = seriesMax) {
    this.#clock = clock
    this.#max = max
  }

  /** How often something was counted for `other` for want of room. */
  get summed(): number {
    return this.#summed
  }

  add(metric: SeriesMetric, labels: readonly string[], value: number): void {
    const { numbers } = this.#find(metric, labels) ?? this.#insert(metric, labels)
    if (metric.bounds) new Histogram(metric.bounds, numbers).observe(value)
    else numbers[0] = (numbers[0] as number) + value
  }

  /** Returns all series and resets them. */
  take(): readonly SeriesGrowth[] {
    const taken = [...this.#series.values()]
    this.#series.clear()
    return taken
  }

  merge(growths: readonly SeriesGrowth[]): void {
    for (const { metric: name, labels, numbers: added } of growths) {
      const metric = metricsByName.get(name)
      if (!metric) continue
      const series = this.#find(metric, labels) ?? this.#insert(metric, labels)
      series.grownAt = this.#clock.monotonic()
      const { numbers } = series
      for (const [i, number] of added.entries()) numbers[i] = (numbers[i] as number) + number
    }
  }

  read({ name }: SeriesMetric): readonly SeriesGrowth[] {
    return [...this.#series.values()].filter(({ metric }) => metric === name)
  }

  #find({ name }: SeriesMetric, labels: readonly string[]): CountedSeries | undefined {
    return this.#series.get(keyOf(name, labels))
  }

  #insert(metric: SeriesMetric, labels: readonly string[]): CountedSeries {
    const now = this.#clock.monotonic()
    if (this.#series.size >= this.#max) this.#sweep(now)
    let kept = labels
    if (this.#series.size >= this.#max) {
      this.#summed++
      kept = labels.map((label, i) => (summedLabels.includes(metric.labels[i] as string) ? 'other' : label))
      const sum = this.#find(metric, kept)
      if (sum) return sum
    }
    const length = metric.bounds ? Histogram.lengthFor(metric.bounds) : 1
    const series = { metric: metric.name, labels: kept, numbers: new Float64Array(length), grownAt: now }
    this.#series.set(keyOf(metric.name, kept), series)
    return series
  }

  /** Removes idle series, at most once a minute: a full table would be searched for each new series. */
  #sweep(now: number): void {
    if (now - this.#sweptAt < 60_000) return
    this.#sweptAt = now
    for (const [key, { grownAt }] of this.#series) if (now - grownAt >= idleMs) this.#series.delete(key)
  }
}

const metricsByName: ReadonlyMap<string, SeriesMetric> = new Map(
  seriesMetrics.map((metric) => [metric.name, metric]),
)

function keyOf(metric: string, labels: readonly string[]): string {
  return `${metric}\0${labels.join('\0')}`
}
