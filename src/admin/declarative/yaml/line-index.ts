// Finds the line and the column of an offset in a text.

export class LineIndex {
  readonly #text: string
  /** The offsets at which lines begin, in ascending order. Only a file with an error needs them. */
  #starts: readonly number[] | undefined

  constructor(text: string) {
    this.#text = text
  }

  /** Lines and columns count from 1. */
  find(offset: number): { line: number; column: number } {
    this.#starts ??= [0, ...this.#text.matchAll(/\n/g).map(({ index }) => index + 1)]
    let [low, high] = [0, this.#starts.length - 1]
    while (low < high) {
      const middle = (low + high + 1) >> 1
      if ((this.#starts[middle] as number) <= offset) low = middle
      else high = middle - 1
    }
    return { line: low + 1, column: offset - (this.#starts[low] as number) + 1 }
  }
}
