// A histogram of durations or sizes.

/** Uses an array that threads may share: one thread writes, all can read. */
export class Histogram {
  /** Upper bounds of the buckets, ascending. Another bucket counts larger values. */
  readonly bounds: readonly number[]
  readonly #numbers: Float64Array

  /** Length of the array for these bounds. */
  static lengthFor(bounds: readonly number[]): number {
    // One more bucket, and the sum.
    return bounds.length + 2
  }

  /** @param numbers  array of length `lengthFor(bounds)`; needs no atomics with a single writer */
  constructor(
    bounds: readonly number[],
    numbers: Float64Array = new Float64Array(Histogram.lengthFor(bounds)),
  ) {
    this.bounds = bounds
    this.#numbers = numbers
  }

  observe(value: number): void {
    const { bounds } = this
    let bucket = 0
    while (bucket < bounds.length && value > (bounds[bucket] as number)) bucket++
    this.#add(bucket, 1)
    this.#add(bounds.length + 1, value)
  }

  /** Per bucket, not cumulative. */
  get counts(): number[] {
    return [...this.#numbers.subarray(0, this.bounds.length + 1)]
  }

  get count(): number {
    return this.counts.reduce((sum, count) => sum + count, 0)
  }

  /** Sum of all values. */
  get sum(): number {
    return this.#numbers[this.bounds.length + 1] as number
  }

  #add(index: number, amount: number): void {
    this.#numbers[index] = (this.#numbers[index] as number) + amount
  }
}
