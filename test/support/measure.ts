// Statistics and tables of benchmarks.

/** Aligns columns, numbers to the right. */
export function table(rows: readonly (readonly string[])[]): string {
  const widths = (rows[0] ?? []).map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)))
  const line = (row: readonly string[]) => row.map((cell, i) => cell.padStart(widths[i] ?? 0)).join('  ')
  return rows.map(line).join('\n')
}

/** Formats a Markdown table for docs/. */
export function markdownTable([head = [], ...rows]: readonly (readonly string[])[]): string {
  const line = (row: readonly string[]) => `| ${row.join(' | ')} |`
  return [line(head), `|${head.map(() => '---|').join('')}`, ...rows.map(line)].join('\n')
}

export function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** Returns the standard error of the mean. It takes at least two values. */
export function standardError(values: readonly number[]): number {
  const middle = mean(values)
  return Math.sqrt(mean(values.map((value) => (value - middle) ** 2)) / (values.length - 1))
}

/** Returns the lower of two middle values. */
export function median(values: readonly number[]): number {
  return quantile(values, 0.5)
}

/** Nearest-rank quantile: with fewer than 100 values, 0.99 returns the largest. */
export function quantile(values: readonly number[], share: number): number {
  return values.toSorted((a, b) => a - b)[Math.ceil(share * values.length) - 1] ?? Number.NaN
}

/**
 * Returns a 95 % confidence interval of the median for any distribution: the number of values below the true
 * median is binomially distributed. With fewer than six values it is their whole range.
 */
export function medianInterval(values: readonly number[]): readonly [number, number] {
  const sorted = values.toSorted((a, b) => a - b)
  const { length } = sorted
  let outside = 0
  let chance = 0.5 ** length
  let low = 0
  for (let below = chance; below <= 0.025; below += chance) {
    low = outside
    outside++
    chance *= (length - outside + 1) / outside
  }
  return [sorted[low] ?? Number.NaN, sorted[length - 1 - low] ?? Number.NaN]
}

/** Rounds milliseconds to the significant digits. */
export function inMs(value: number): string {
  return value.toFixed(Math.abs(value) < 10 ? 2 : Math.abs(value) < 100 ? 1 : 0)
}

/** Returns two cells: median and 99th percentile in milliseconds. */
export function p50p99(values: readonly number[]): readonly [string, string] {
  return [inMs(median(values)), inMs(quantile(values, 0.99))]
}
