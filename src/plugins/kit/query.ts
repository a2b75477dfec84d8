// Reads and edits a query string or form; untouched parameters keep their bytes. Each character is one byte.
import { decodeParameter } from '../../base/http/query.ts'

/** Returns the decoded values of a parameter; undefined for `?name` without `=`. */
export function queryValues(query: string | undefined, name: string): (string | undefined)[] {
  return new Parameters(query).values(name)
}

/** Returns undefined if no parameter remains. */
export function withoutParameter(query: string | undefined, name: string): string | undefined {
  const kept = parts(query).filter((part) => !isNamed(part, name))
  return kept.length === 0 ? undefined : kept.join('&')
}

export class Parameters {
  #parts: string[]
  #isChanged = false

  constructor(text: string | undefined) {
    this.#parts = parts(text)
  }

  /** Undefined stands for a name without `=`. */
  values(name: string): (string | undefined)[] {
    return this.#parts
      .filter((part) => isNamed(part, name))
      .map((part) => (part.includes('=') ? decode(part.slice(part.indexOf('=') + 1)) : undefined))
  }

  has(name: string): boolean {
    return this.#parts.some((part) => isNamed(part, name))
  }

  /** Replaces the first parameter of that name and removes the others; appends if there is none. */
  set(name: string, value: string): void {
    const at = this.#parts.findIndex((part) => isNamed(part, name))
    this.remove(name)
    this.#parts = this.#parts.toSpliced(at < 0 ? this.#parts.length : at, 0, encode(name, value))
    this.#isChanged = true
  }

  append(name: string, value: string): void {
    this.#parts.push(encode(name, value))
    this.#isChanged = true
  }

  remove(name: string): void {
    if (!this.has(name)) return
    this.#parts = this.#parts.filter((part) => !isNamed(part, name))
    this.#isChanged = true
  }

  /** Keeps the value as it is written. */
  rename(name: string, to: string): void {
    const renamed = this.#parts.filter((part) => isNamed(part, name))
    if (renamed.length === 0 || name === to) return
    const nameEnd = (part: string) => (part.includes('=') ? part.indexOf('=') : part.length)
    this.#parts = this.#parts
      .filter((part) => !isNamed(part, to))
      .map((part) =>
        isNamed(part, name) ? encodeURIComponent(to.toWellFormed()) + part.slice(nameEnd(part)) : part,
      )
    this.#isChanged = true
  }

  /** Removes the parameters with other names. */
  keep(isKept: (name: string) => boolean): void {
    const kept = this.#parts.filter((part) => isKept(nameOf(part)))
    this.#isChanged ||= kept.length < this.#parts.length
    this.#parts = kept
  }

  /** By name; the values of one name keep their order. */
  sort(): void {
    this.#parts.sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : Number(nameOf(a) > nameOf(b))))
  }

  get isChanged(): boolean {
    return this.#isChanged
  }

  /** Undefined without parameters. */
  get text(): string | undefined {
    return this.#parts.length === 0 ? undefined : this.#parts.join('&')
  }

  /** The form as bytes; undefined if unchanged. */
  bytes(): Buffer | undefined {
    return this.#isChanged ? Buffer.from(this.text ?? '', 'latin1') : undefined
  }
}

function encode(name: string, value: string): string {
  return `${encodeURIComponent(name.toWellFormed())}=${encodeURIComponent(value.toWellFormed())}`
}

/**
 * Every edit calls this for each parameter, so a name that is too long to match is not decoded. A character
 * takes at most three escapes.
 */
function isNamed(part: string, name: string): boolean {
  const nameEnd = part.indexOf('=')
  const encoded = nameEnd < 0 ? part : part.slice(0, nameEnd)
  return encoded.length <= 9 * name.length && decode(encoded) === name
}

function nameOf(part: string): string {
  return decode(part.split('=', 1)[0] as string)
}

function parts(query: string | undefined): string[] {
  return query === undefined || query === '' ? [] : query.split('&')
}

function decode(bytes: string): string {
  const isAscii = !/[\u0080-\uffff]/.test(bytes)
  return decodeParameter(isAscii ? bytes : Buffer.from(bytes, 'latin1').toString('utf8'))
}
