// Edits the members of a JSON object in its text. Unchanged members keep their bytes, so numbers keep their
// digits and nesting can be of any depth. The values are never built, so they cost no memory.
import { isUtf8 } from 'node:buffer'
import { countJson } from '../../../base/parsing/json-cost.ts'
import { visitJson } from '../../../base/parsing/json-syntax.ts'
import { type ParseMemory, reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { stringBytesOf } from '../../../base/parsing/text-cost.ts'
import type { Editable } from './edits.ts'

interface Member {
  readonly name: string
  readonly source: string
}

export type Scalar = string | number | boolean

/**
 * Calls `use` with the members of a body, while the memory for them and for their edits is reserved. It gets
 * undefined unless the body is a JSON object in UTF-8.
 * @throws {ParseRejected}
 */
export function withJsonMembers<T>(
  body: Buffer,
  memory: ParseMemory,
  use: (members: JsonMembers | undefined) => T,
): T {
  if (!isUtf8(body)) return use(undefined)
  const text = body.toString().replace(/^\ufeff/, '')
  using _reservation = reserveToParse(memory, text, editCost)
  return use(JsonMembers.parse(text))
}

function editCost(text: string): number {
  const { outerMembers, outerListStrings } = countJson(text)
  return 2 * stringBytesOf(text) + 2 * text.length + outerMembers * 300 + outerListStrings * 90
}

export class JsonMembers implements Editable<Scalar> {
  #members: readonly Member[]
  #isChanged = false

  private constructor(members: readonly Member[]) {
    this.#members = members
  }

  /** Returns undefined unless the text is a JSON object. An empty string counts as an empty object. */
  static parse(text: string): JsonMembers | undefined {
    if (text === '') return new JsonMembers([])
    if (!/^\s*\{/.test(text)) return undefined
    const members: Member[] = []
    const isValid = visitJson(text, (name, source) => members.push({ name: JSON.parse(name), source }))
    return isValid ? new JsonMembers(members) : undefined
  }

  /** Returns the JSON text of the last member with that name, which is the one that `JSON.parse` keeps. */
  sourceOf(name: string): string | undefined {
    return this.#members.findLast((member) => member.name === name)?.source
  }

  has(name: string): boolean {
    return this.#members.some((member) => member.name === name)
  }

  /** Returns the string values of members with that name, also those in a list. */
  values(name: string): string[] {
    const strings: string[] = []
    const addIfString = (source: string) => source.startsWith('"') && strings.push(JSON.parse(source))
    for (const { source } of this.#members.filter((member) => member.name === name)) {
      if (source.startsWith('[')) visitJson(source, (_, element) => addIfString(element))
      else addIfString(source)
    }
    return strings
  }

  set(name: string, value: Scalar): void {
    this.#put({ name, source: JSON.stringify(value) })
  }

  /** Turns the value into a list and appends to it; a missing one becomes a list, too. */
  append(name: string, value: Scalar): void {
    this.#put({ name, source: appended(this.sourceOf(name), JSON.stringify(value)) })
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
    if (!this.has(name)) return
    this.#members = this.#members.filter((member) => member.name !== name)
    this.#isChanged = true
  }

  /** Undefined if unchanged. */
  bytes(): Buffer | undefined {
    if (!this.#isChanged) return undefined
    const members = this.#members.map(({ name, source }) => `${JSON.stringify(name)}:${source}`)
    return Buffer.from(`{${members.join(',')}}`)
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
