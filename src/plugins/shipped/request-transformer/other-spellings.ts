// Applies `remove` and `replace` to the names that a service could read as theirs, such as `Admin` or
// `admin[]` for `admin`.
import { decodeLoosely } from '../../../base/http/query.ts'
import { memoize } from '../../../base/memoize.ts'
import { type Edits, edit } from '../../kit/editing/edits.ts'
import { JsonMembers } from '../../kit/editing/json-members.ts'
import type { NamedValues } from '../../kit/editing/named-values.ts'
import { foldKey, foldParameter } from '../../kit/folded-name.ts'

export function editAllSpellings(values: NamedValues, edits: Edits): void {
  const { inJson, inForm, isListed } = spellingsOf(edits)
  const find = values instanceof JsonMembers ? inJson : inForm
  const found = new Set<string>()
  if (edits.remove.length + edits.replace.length > 0)
    values.keep((spelling) => {
      const name = isListed(spelling) ? undefined : find(spelling)
      if (name !== undefined) found.add(name)
      return name === undefined
    })
  // `replace` only applies to a field that is present under its exact name.
  for (const name of found) if (!values.has(name)) values.set(name, '')
  edit(values, edits)
}

export function isHiddenInForm(spelling: string, edits: Edits): boolean {
  return spellingsOf(edits).inForm(spelling) !== undefined
}

/** Rack 2 and older versions of Go and Python split a query at semicolons too. */
export function escapeSemicolons(query: string | undefined, edits: Edits): string | undefined {
  const { inForm } = spellingsOf(edits)
  return query?.replace(/;([^;&=]+)/g, (text, name) => (inForm(name) === undefined ? text : `%3B${name}`))
}

const spellingsOf = memoize(({ remove, rename, replace, add, append }: Edits) => {
  const names = [...remove, ...replace.map(([name]) => name)]
  const listed = new Set([...names, ...rename.flat(), ...[...add, ...append].map(([name]) => name)])
  const byCase = new Map(names.map((name) => [foldKey(name), name]))
  const lengthMax = Math.max(0, ...[...byCase.keys()].map(({ length }) => length))
  const prefixes = names.map(foldParameter)
  return {
    /** A name that a rule spells out is a field of its own. */
    isListed: (spelling: string) => listed.has(spelling),
    inJson: (spelling: string) => (spelling.length > lengthMax ? undefined : byCase.get(foldKey(spelling))),
    inForm(spelling: string): string | undefined {
      // A name with an invalid escape arrives undecoded, but PHP decodes the rest of it.
      const folded = foldParameter(decodeLoosely(startOf(spelling, lengthMax + 8)))
      return names[prefixes.findIndex((prefix) => folded.startsWith(prefix))]
    },
  }
})

/**
 * Returns the first `length` characters of a name, or more if they may be escaped. PHP and Rack skip any
 * spaces and brackets before a name, and read any number of brackets as one.
 */
function startOf(spelling: string, length: number): string {
  // A character takes at most three escapes.
  const lengthMax = spelling.includes('%') ? 9 * length : length
  let start = ''
  for (let at = skip(padding, spelling, 0); at < spelling.length && start.length < lengthMax; ) {
    const piece = spelling.slice(at, at + lengthMax + 2)
    const end = piece.search(/[[\]\0]|%(?:5b|5d|00)/i)
    if (end < 0) return start + piece
    start += `${piece.slice(0, end)}[`
    at = skip(brackets, spelling, at + end)
  }
  return start
}

/** The counts bound the memory of one match. */
const padding = /(?:[\s+[\]\0]|%(?:20|5b|5d|0[09a-d])){1,1000}/iy
const brackets = /(?:[[\]\0]|%(?:5b|5d|00)){1,1000}/iy

function skip(pattern: RegExp, text: string, from: number): number {
  let at = from
  for (pattern.lastIndex = at; pattern.test(text); ) at = pattern.lastIndex
  return at
}
