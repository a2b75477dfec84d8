// Caches results by text, for texts that end in a signature; bounded by characters, least recently used first out.

/** Overhead of an entry, counted as characters. */
const entryChars = 200

/** Longer texts are rare and would evict many others. */
const textCharsMax = 4096

/** Length of the map key: the end of the signature, which rarely collides. V8 takes 1 µs to hash 500 characters. */
const endChars = 40

interface Entry<T> {
  readonly text: string
  readonly value: T
}

export class RecentTextCache<T> {
  readonly #charsMax: number
  #young = new Map<string, Entry<T>>()
  #old: ReadonlyMap<string, Entry<T>> = new Map()
  #youngChars = 0

  /** @param charsMax  total size of the texts */
  constructor(charsMax: number) {
    this.#charsMax = charsMax
  }

  get(text: string): T | undefined {
    const end = text.slice(-endChars)
    const young = this.#young.get(end)
    if (young?.text === text) return young.value
    const old = this.#old.get(end)
    if (old?.text !== text) return undefined
    this.#keep(end, old)
    return old.value
  }

  /** @param text  must not be a slice of a larger string, see `detachText` */
  set(text: string, value: T): void {
    if (text.length <= textCharsMax) this.#keep(text.slice(-endChars), { text, value })
  }

  #keep(end: string, entry: Entry<T>): void {
    this.#young.set(end, entry)
    this.#youngChars += entryChars + entry.text.length
    if (this.#youngChars <= this.#charsMax / 2) return
    this.#old = this.#young
    this.#young = new Map()
    this.#youngChars = 0
  }
}
