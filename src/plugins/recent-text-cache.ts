// Caches results by text, for texts that end in a signature; bounded by characters, least recently used first out.

/** Overhead of an entry, counted as characters. */
const entryChars = 200

/** Longer texts are rare and would evict many others. */
const textCharsMax = 4096

/** The key is made of the end of the signature. Texts with the same key replace each other, which costs a verification. */
const endChars = 10

interface Entry<T> {
  readonly text: string
  readonly value: T
}

export class RecentTextCache<T> {
  readonly #charsMax: number
  #young = new Map<number, Entry<T>>()
  #old: ReadonlyMap<number, Entry<T>> = new Map()
  #youngChars = 0

  /** @param charsMax  total size of the texts */
  constructor(charsMax: number) {
    this.#charsMax = charsMax
  }

  get(text: string): T | undefined {
    const key = keyOf(text)
    const young = this.#young.get(key)
    if (young?.text === text) return young.value
    const old = this.#old.get(key)
    if (old?.text !== text) return undefined
    this.#keep(key, old)
    return old.value
  }

  /** @param text  must not be a slice of a larger string, see `detachText` */
  set(text: string, value: T): void {
    if (text.length <= textCharsMax) this.#keep(keyOf(text), { text, value })
  }

  #keep(key: number, entry: Entry<T>): void {
    this.#young.set(key, entry)
    this.#youngChars += entryChars + entry.text.length
    if (this.#youngChars <= this.#charsMax / 2) return
    this.#old = this.#young
    this.#young = new Map()
    this.#youngChars = 0
  }
}

/** Returns a small integer: V8 hashes a slice of a text with a call into its runtime. */
function keyOf(text: string): number {
  let key = 0
  for (let i = Math.max(0, text.length - endChars); i < text.length; i++)
    key = Math.imul(key ^ text.charCodeAt(i), 0x0100_0193)
  return key >> 2
}
