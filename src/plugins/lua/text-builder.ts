// A string builder for Lua's encoders and `gsub`. The size of their output is not known in advance, so it
// calls `checkMemory` as the string grows. See base/parsing/DESIGN.md.
import { checkMemory, type ParseMemory } from '../../base/parsing/parse-memory.ts'

/**
 * A short piece costs many times its length, and a global `replace` keeps all its matches until it returns.
 * So pieces are joined, and long strings are replaced, in slices of this length.
 */
const sliceLength = 32 * 1024
const bytesPerMemoryCheck = 2 * 2 ** 20

/** Adding to it throws `ParseRejected` once the complete string would no longer fit. */
export class TextBuilder {
  readonly #memory: ParseMemory
  readonly #slices: string[] = []
  #pieces: string[] = []
  #length = 0
  #joinedLength = 0
  #checkedLength = 0

  constructor(memory: ParseMemory) {
    this.#memory = memory
  }

  add(piece: string): this {
    this.#pieces.push(piece)
    this.#length += piece.length
    if (this.#length - this.#joinedLength >= sliceLength) this.#endSlice()
    return this
  }

  /** Adds `separator`, unless nothing has been added yet. */
  separate(separator: string): this {
    return this.#length > 0 || this.#pieces.length > 0 ? this.add(separator) : this
  }

  /** @param pattern  global, and for single characters */
  addReplaced(bytes: string, pattern: RegExp, replace: (found: string) => string): this {
    for (let at = 0; at < bytes.length; at += sliceLength)
      this.add(bytes.slice(at, at + sliceLength).replace(pattern, replace))
    return this
  }

  toString(): string {
    return this.#slices.concat(this.#pieces).join('')
  }

  #endSlice(): void {
    if (this.#length - this.#checkedLength >= bytesPerMemoryCheck) {
      // This covers the slices up to the next check, and the copy that `toString` makes of all slices.
      checkMemory(this.#memory, this.#length + 2 * bytesPerMemoryCheck)
      this.#checkedLength = this.#length
    }
    this.#slices.push(this.#pieces.join(''))
    this.#pieces = []
    this.#joinedLength = this.#length
  }
}
