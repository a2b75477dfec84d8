// Weighted round-robin. Each entry owns a part of a circle in proportion to its weight, and a pointer moves
// around the circle in fixed steps. The step is long, so that the picks of one entry are spread out, and in a
// full cycle each entry gets its exact share.

/** The golden ratio spreads any number of steps evenly. */
const stepShare = 0.618_033_988_749_895

export class WeightedRoundRobin {
  /** Where the part of each entry ends. */
  readonly #ends: Float64Array
  readonly #total: number
  readonly #step: number
  #at: number

  /**
   * @param weights   above 0
   * @param fraction  where to start, in [0, 1). Random, or the first entries would get more requests after
   *   each change, and from each thread
   */
  constructor(weights: readonly number[], fraction: number) {
    const divisor = weights.reduce(greatestCommonDivisor, 0)
    let end = 0
    this.#ends = Float64Array.from(weights, (weight) => {
      end += weight / divisor
      return end
    })
    this.#total = end
    this.#step = coprimeNear(end * stepShare, end)
    this.#at = Math.floor(fraction * end)
  }

  /** Returns the index of the next entry. */
  next(): number {
    this.#at = (this.#at + this.#step) % this.#total
    return this.#entryAt(this.#at)
  }

  /**
   * Returns the index of a weighted random entry, without advancing.
   * @param fraction  in [0, 1)
   */
  draw(fraction: number): number {
    return this.#entryAt(fraction * this.#total)
  }

  #entryAt(at: number): number {
    const ends = this.#ends
    let low = 0
    let high = ends.length - 1
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((ends[middle] as number) > at) high = middle
      else low = middle + 1
    }
    return low
  }
}

function greatestCommonDivisor(a: number, b: number): number {
  return b === 0 ? a : greatestCommonDivisor(b, a % b)
}

function coprimeNear(near: number, total: number): number {
  let step = Math.max(1, Math.round(near))
  while (greatestCommonDivisor(total, step) !== 1) step++
  return step
}
