// Finds the line and the column of an offset in a text.

export class LineIndex {
  /** The offsets at which lines begin, in ascending order. */
  readonly #starts = [0]

  constructor(text: string) {
    for (const { index } of text.matchAll(/\n/g)) this.#starts.push(index + 1)
  }

  /** Lines and columns count from 1. */
  find(offset: number): { line: number; column: number } {
    let [low, high] = [0, this.#starts.length - 1]
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if ((this.#starts[middle] as number) <= offset) low = middle
      else high = middle - 1
    }
    return { line: low + 1, column: offset - (this.#starts[low] as number) + 1 }
  }
}
