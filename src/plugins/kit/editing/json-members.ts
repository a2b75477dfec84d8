// Edits the members of a JSON object in its text. Unchanged members keep their bytes, so numbers keep their
// digits and nesting can be of any depth.
import { isObject, type Json } from '../../../base/json.ts'
import type { Editable } from './edits.ts'

interface Member {
  readonly name: string
  readonly source: string
}

export type Scalar = string | number | boolean

export class JsonMembers implements Editable<Scalar> {
  #members: readonly Member[]
  #isChanged = false

  private constructor(members: readonly Member[]) {
    this.#members = members
  }

  /** Returns undefined unless the body is a JSON object in UTF-8. An empty body counts as an empty object. */
  static parse(body: Buffer): JsonMembers | undefined {
    try {
      const text = new TextDecoder('utf-8', { fatal: true }).decode(body)
      if (text === '') return new JsonMembers([])
      return isObject(JSON.parse(text)) ? new JsonMembers(membersOf(text)) : undefined
    } catch {
      return undefined
    }
  }

  has(name: string): boolean {
    return this.#members.some((member) => member.name === name)
  }

  /** Returns the texts of members with that name, also those in a list. */
  values(name: string): string[] {
    const sources = this.#members.filter((member) => member.name === name).map(({ source }) => source)
    return sources.flatMap((source) => JSON.parse(source)).filter((value) => typeof value === 'string')
  }

  set(name: string, value: Scalar): void {
    this.#put({ name, source: JSON.stringify(value) })
  }

  /** Turns the value into a list and appends to it; a missing one becomes a list, too. */
  append(name: string, value: Scalar): void {
    const before = this.#members.findLast((member) => member.name === name)?.source
    this.#put({ name, source: appended(before, JSON.stringify(value)) })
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
  const value = JSON.parse(list) as Json
  if (!Array.isArray(value)) return `[${list},${element}]`
  return value.length === 0 ? `[${element}]` : `${list.slice(0, -1)},${element}]`
}

/** @param text  a valid JSON object */
function membersOf(text: string): Member[] {
  const members: Member[] = []
  let depth = 0
  let from = 0
  const take = (to: number) => {
    if (text.slice(from, to).trim() !== '') members.push(memberOf(text.slice(from, to).trim()))
    from = to + 1
  }
  for (let i = 0; i < text.length; i++) {
    const char = text[i]
    if (char === '"') i = endOfString(text, i)
    else if (char === '{' || char === '[') {
      if (depth++ === 0) from = i + 1
    } else if (char === '}' || char === ']') {
      if (--depth === 0) take(i)
    } else if (char === ',' && depth === 1) take(i)
  }
  return members
}

/** @param text  `"name" : value` */
function memberOf(text: string): Member {
  const end = endOfString(text, 0)
  const source = text.slice(text.indexOf(':', end) + 1).trim()
  return { name: JSON.parse(text.slice(0, end + 1)) as string, source }
}

/** Returns the index of the closing quote. */
function endOfString(text: string, start: number): number {
  let i = start + 1
  while (i < text.length && text[i] !== '"') i += text[i] === '\\' ? 2 : 1
  return i
}
