// Named counters in an array that threads may share: one thread writes, all can read.

export class SharedCounters<Name extends string> {
  readonly #names: readonly Name[]
  readonly #places: Readonly<Record<Name, number>>
  readonly #numbers: Float64Array

  /** @param numbers  at least `names.length` long; needs no atomics with a single writer */
  constructor(names: readonly Name[], numbers: Float64Array = new Float64Array(names.length)) {
    this.#names = names
    this.#places = Object.fromEntries(names.map((name, i) => [name, i])) as Record<Name, number>
    this.#numbers = numbers
  }

  add(name: Name, amount = 1): void {
    const i = this.#places[name]
    this.#numbers[i] = (this.#numbers[i] as number) + amount
  }

  /** Returns one counter as a list of one number, for code that is too frequent to look up a name. */
  cell(name: Name): Float64Array {
    return this.#numbers.subarray(this.#places[name], this.#places[name] + 1)
  }

  get(name: Name): number {
    return this.#numbers[this.#places[name]] as number
  }

  clear(name: Name): void {
    this.#numbers[this.#places[name]] = 0
  }

  all(): Record<Name, number> {
    return Object.fromEntries(this.#names.map((name) => [name, this.get(name)])) as Record<Name, number>
  }
}

/** Adds arrays of equal length element by element. */
export function sumArrays(arrays: readonly Float64Array[]): Float64Array {
  const sum = new Float64Array(arrays[0]?.length ?? 0)
  for (const array of arrays) for (const [i, number] of array.entries()) sum[i] = (sum[i] as number) + number
  return sum
}
