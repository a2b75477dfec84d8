// Parses query strings, urlencoded bodies and the names of nested form fields.
import { isUtf8 } from 'node:buffer'
import { unescapeBytes } from '../../base/http/query.ts'
import type { Json } from '../../base/json.ts'
import { type ParseMemory, reserveToParse } from '../../base/parsing/parse-memory.ts'
import { bytesPerMatch, countOf, formCost } from '../../base/parsing/text-cost.ts'
import { badRequest } from './errors.ts'

/** A name without `=` has the value true, which string attributes reject. */
export type Parameter = readonly [name: string, value: Json]

/** Kong 0.8 has the same limit, but silently drops further fields. */
export const formFieldsMax = 100

/** Far beyond the nesting that the Admin APIs accept. */
const namePartsMax = 10_000

/** Parses `a=1&b=x%20y&c`. A `%` without two hex digits stays as it is. */
export function parseForm(text: string, checkCount = checkFieldCount): Parameter[] {
  const pairs = text.split('&').filter((pair) => pair !== '')
  checkCount(pairs.length)
  return pairs.map((pair) => {
    const end = pair.indexOf('=')
    return end < 0 ? [decode(pair), true] : [decode(pair.slice(0, end)), decode(pair.slice(end + 1))]
  })
}

/** @throws {ParseRejected} */
export function parseFormBody(text: string, memory: ParseMemory, checkCount = checkFieldCount): Parameter[] {
  using _reservation = reserveToParse(memory, text, () => formCost(text, bytesPerMatch))
  return parseForm(text, checkCount)
}

export function checkFieldCount(fields: number): void {
  if (fields > formFieldsMax) {
    throw badRequest(`Too many form fields: ${fields}, but the limit is ${formFieldsMax}; send JSON instead`)
  }
}

function decode(text: string): string {
  const bytes = unescapeBytes(Buffer.from(text))
  if (isUtf8(bytes)) return bytes.toString()
  const runs = text.matchAll(/(?:%[0-9a-f]{2}){1,1200}/gi).map(([run]) => run)
  const invalid = runs.find((run) => !isUtf8(unescapeBytes(Buffer.from(run))))
  throw badRequest(`Percent-encoding is not UTF-8: ${invalid}`)
}

/** Splitting a name takes memory for each part, so an absurd name is rejected first. */
export function checkNameParts(name: string): void {
  if (name.length > namePartsMax && countOf(name, '.[') > namePartsMax)
    throw badRequest(`A field name has more than ${namePartsMax} parts`)
}

/** One part of a nested field name. `isIndex` is true for a list index, such as the `1` of `key_names[1]`. */
export interface NameSegment {
  readonly name: string
  readonly isIndex: boolean
}

/**
 * Splits `config.key_names[1]` into config, key_names and 1. Brackets may hold names, too: `a[b]` is `a.b`.
 */
export function parseName(name: string): NameSegment[] {
  checkNameParts(name)
  return name.split('.').flatMap((part) => {
    const match = /^([^[\]]+)((?:\[[^[\]]+\])+)$/.exec(part)
    if (!match) return [{ name: part, isIndex: false }]
    const inner = (match[2] as string).slice(1, -1).split('][')
    const segments = inner.map((segment) => ({ name: segment, isIndex: /^\d+$/.test(segment) }))
    return [{ name: match[1] as string, isIndex: false }, ...segments]
  })
}
