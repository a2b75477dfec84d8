// Merges query string and body into one nested object.
import { isObject, type Json, type JsonObject } from '../../base/json.ts'
import { isStorable } from '../../base/text.ts'
import { ValidationError } from '../../model/tables/errors.ts'
import { badRequest } from './errors.ts'
import { type NameSegment, type Parameter, parseName } from './form.ts'

/** More than any entity needs. Without a limit, one request could exhaust the stack. */
const maxDepth = 32

/**
 * Nests names at every dot, in JSON, too; forms may also use brackets. The last of several parameters with
 * one name wins.
 *
 * @param form  parameters of the query string, then of the form
 * @param json  members of a JSON body
 * @throws {AdminError} if a name has both a value and parts, or nesting exceeds `maxDepth`
 * @throws {ValidationError} if Postgres can't store a character
 */
export function nest(form: readonly Parameter[], json: JsonObject = {}): JsonObject {
  const root = new Branch()
  const last = new Map([...form, ...Object.entries(json)])
  for (const [name, value] of last) {
    root.set(Object.hasOwn(json, name) ? dotted(name) : parseName(name), value, 1)
  }
  return root.toJson() as JsonObject
}

/** Further parts would only add to a nesting that is already too deep. */
const dotted = (name: string): NameSegment[] =>
  name.split('.', maxDepth + 1).map((segment) => ({ name: segment, isIndex: false }))

/** Builds an object or list. It uses a Map, as a parameter may be called `__proto__`. */
class Branch {
  readonly #parts = new Map<string, Branch | Json>()
  #isList = true

  set(segments: readonly NameSegment[], value: Json, level: number, path = ''): void {
    const [segment, ...rest] = segments as [NameSegment, ...NameSegment[]]
    const name = path + segment.name
    if (level > maxDepth) throw badRequest(`Nested more than ${maxDepth} levels deep`)
    checkString(name, segment.name)
    this.#isList &&= segment.isIndex
    const part = this.#parts.get(segment.name)
    if (rest.length === 0 && !isObject(value)) {
      if (part instanceof Branch) throw nameConflict(name)
      checkStorable(name, segment.name, value, level)
      this.#parts.set(segment.name, value)
      return
    }
    if (part !== undefined && !(part instanceof Branch)) throw nameConflict(name)
    const branch = part ?? new Branch()
    this.#parts.set(segment.name, branch)
    if (rest.length > 0) branch.set(rest, value, level + 1, `${name}.`)
    else branch.#setMembers(value as JsonObject, level + 1, `${name}.`)
  }

  #setMembers(members: JsonObject, level: number, path: string): void {
    for (const [name, value] of Object.entries(members)) this.set(dotted(name), value, level, path)
  }

  /** Returns a list, ordered by index, if all names are indexes; they need not start at 0 or be dense. */
  toJson(): Json {
    const parts = [...this.#parts].map(([name, part]): [string, Json] => [
      name,
      part instanceof Branch ? part.toJson() : part,
    ])
    if (!this.#isList || parts.length === 0) return Object.fromEntries(parts)
    return parts.sort(([one], [other]) => Number(one) - Number(other)).map(([, part]) => part)
  }
}

function nameConflict(name: string): Error {
  return badRequest(`${name} is specified both as a value and through nested fields`)
}

function checkStorable(path: string, name: string, value: Json, level: number): void {
  if (level > maxDepth) throw badRequest(`Nested more than ${maxDepth} levels deep`)
  if (typeof value === 'string') checkString(path, name, value)
  if (typeof value !== 'object' || value === null) return
  for (const [key, inner] of Object.entries(value)) {
    checkString(path, name, key)
    checkStorable(path, name, inner, level + 1)
  }
}

function checkString(path: string, name: string, text = name): void {
  if (isStorable(text)) return
  throw new ValidationError({
    [path]: `${name} contains a character that cannot be stored: NUL or an unpaired surrogate`,
  })
}

/** Each word adds a condition to a query. */
const maxSearchWords = 10

/**
 * Splits the text of a search.
 * @throws {AdminError} 400 for too many words
 */
export function parseWords(text: string): readonly string[] {
  const words = text.split(/\s+/).filter((word) => word !== '')
  if (words.length > maxSearchWords)
    throw badRequest(`search: expected at most ${maxSearchWords} words, got ${words.length}`)
  return words
}
