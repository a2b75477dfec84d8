// Edits the members of a JSON object in its text. Unchanged members keep their bytes, so numbers keep their
// digits and nesting can be of any depth. The values are never built, so they cost no memory.
import { isUtf8 } from 'node:buffer'
import { countJson } from '../../../base/parsing/json-cost.ts'
import { lenientSyntax, visitJson } from '../../../base/parsing/json-syntax.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { stringBytesOf } from '../../../base/parsing/text-cost.ts'
import type { Editable } from './edits.ts'

interface Member {
  readonly name: string
  readonly source: string
}

export type Scalar = string | number | boolean

type Encoding = 'utf8' | 'latin1'

/**
 * Calls `use` with the members of a body, while the memory for them and for their edits is reserved. It gets
 * undefined unless the body is a JSON object in `lenientSyntax`.
 * @throws {ParseRejected}
 */
export function withJsonMembers<T>(
  body: Buffer,
  memory: ParseMemory,
  use: (members: JsonMembers | undefined) => T,
): T {
  // Latin-1 preserves the bytes of any other charset.
  const encoding = isUtf8(body) ? 'utf8' : 'latin1'
  const text = body.toString(encoding).replace(/^\ufeff/, '')
  using _reservation = reserveToParse(memory, text, editCost)
  return use(JsonMembers.parse(text, encoding))
}

/**
 * True if a more tolerant parser could find an object in a body that `withJsonMembers` cannot read: in
 * UTF-16, or after a comment or a PHP warning. Arrays, strings and multipart bodies are not objects.
 */
export function resemblesJsonObject(body: Buffer): boolean {
  const text = body.toString('latin1')
  return !/^\s*(?:[["]|--)/.test(text) && /^\W*[{/#]|\{[\s\0]*"/.test(text)
}

function editCost(text: string): number {
  const { outerMembers, outerListStrings } = countJson(text)
  return 2 * stringBytesOf(text) + 2 * text.length + outerMembers * 300 + outerListStrings * 90
}

export class JsonMembers implements Editable<Scalar> {
  #members: readonly Member[]
  readonly #encoding: Encoding
  #isChanged = false

  private constructor(members: readonly Member[], encoding: Encoding) {
    this.#members = members
    this.#encoding = encoding
  }

  /** Returns undefined unless the text is a JSON object. An empty string counts as an empty object. */
  static parse(text: string, encoding: Encoding = 'utf8'): JsonMembers | undefined {
    if (text === '') return new JsonMembers([], encoding)
    if (!/^\s*\{/.test(text)) return undefined
    // In an unknown charset, only an ASCII name is certain. A name with a raw line break is never meant.
    const unclear = encoding === 'utf8' ? /[\t\n\r]/ : /[\t\n\r\x80-\xff]/
    const members: Member[] = []
    let hasUnclearName = false
    const add = (name: string, source: string) => {
      if (unclear.test(name)) hasUnclearName = true
      else members.push({ name: JSON.parse(name), source })
    }
    return visitJson(text, add, lenientSyntax) && !hasUnclearName
      ? new JsonMembers(members, encoding)
      : undefined
  }

  /** Returns the JSON text of the last member with that name, which is the one that `JSON.parse` keeps. */
  sourceOf(name: string): string | undefined {
    return this.#members.findLast((member) => member.name === name)?.source
  }

  has(name: string): boolean {
    return this.#members.some((member) => member.name === name)
  }

  /** Returns the string values of members with that name, also those in a list, if they are valid JSON. */
  values(name: string): string[] {
    const strings: string[] = []
    const addIfString = (source: string) => /^"[^\t\n\r]*$/.test(source) && strings.push(JSON.parse(source))
    for (const { source } of this.#members.filter((member) => member.name === name)) {
      if (source.startsWith('[')) visitJson(source, (_, element) => addIfString(element), lenientSyntax)
      else addIfString(source)
    }
    return strings
  }

  set(name: string, value: Scalar): void {
    this.#put({ name, source: this.#stringify(value) })
  }

  /** Turns the value into a list and appends to it; a missing one becomes a list, too. */
  append(name: string, value: Scalar): void {
    this.#put({ name, source: appended(this.sourceOf(name), this.#stringify(value)) })
  }

  rename(name: string, to: string): void {
    const member = this.#members.findLast((member) => member.name === name)
    if (!member || name === to) return
    this.remove(to)
    this.#members = this.#members.flatMap((each) => {
      if (each.name !== name) return [each]
      return each === member ? [{ name: to, source: each.source }] : []
    })
    this.#isChanged = true
  }

  remove(name: string): void {
    this.keep((other) => other !== name)
  }

  keep(isKept: (name: string) => boolean): void {
    const kept = this.#members.filter(({ name }) => isKept(name))
    this.#isChanged ||= kept.length < this.#members.length
    this.#members = kept
  }

  /** Undefined if unchanged. */
  bytes(): Buffer | undefined {
    if (!this.#isChanged) return undefined
    const members = this.#members.map(({ name, source }) => `${this.#stringify(name)}:${source}`)
    return Buffer.from(`{${members.join(',')}}`, this.#encoding)
  }

  #stringify(value: Scalar): string {
    const json = JSON.stringify(value)
    if (this.#encoding === 'utf8') return json
    return json.replace(/[\x80-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
  }

  /** Replaces the first member of that name and removes duplicates, which parsers interpret differently. */
  #put(member: Member): void {
    const at = this.#members.findIndex(({ name }) => name === member.name)
    const rest = this.#members.filter(({ name }) => name !== member.name)
    this.#members = rest.toSpliced(at < 0 ? rest.length : at, 0, member)
    this.#isChanged = true
  }
}

function appended(list: string | undefined, element: string): string {
  if (list === undefined) return `[${element}]`
  if (!list.startsWith('[')) return `[${list},${element}]`
  return /^\[\s*\]$/.test(list) ? `[${element}]` : `${list.slice(0, -1)},${element}]`
}
