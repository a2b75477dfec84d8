// Validates JSON that every parser reads alike, and whose size is bounded. Parsers disagree about which copy
// of a repeated key counts, so the gateway could check one while the service uses the other.
import { type Json, tryParseJson } from '../../../base/json.ts'
import { endOfString } from '../../../base/json-strings.ts'
import { jsonCost } from '../../../base/parsing/json-cost.ts'
import { reserveToParse } from '../../../base/parsing/parse-memory.ts'
import { parseMemoryOf } from '../../api/shipped.ts'
import type { Validate } from './schema/schema-compiler.ts'
import type { Validation } from './validation.ts'
import { checkValue, raiseBudget, type Subject, type Violation } from './violation.ts'

const depthMax = 64

/** @throws {ParseRejected} */
export function checkJson(
  subject: Subject,
  validate: Validate,
  text: string,
  { request, steps, valuesMax }: Validation,
): Violation | undefined {
  const tooComplex = (rule: string) => ({ subject, rule, isTooComplex: true })
  const { depth, values, members } = measure(text)
  if (depth > depthMax) return tooComplex(`must not be nested more than ${depthMax} levels deep`)
  if (values > valuesMax) return tooComplex(`must not have more than ${valuesMax} values (${raiseBudget})`)
  using _reservation = reserveToParse(parseMemoryOf(request), text, jsonCost)
  const value = tryParseJson(text)
  if (value === undefined) return { subject, rule: 'must be valid JSON' }
  const parsedMembers = countMembers(value)
  if (parsedMembers === Infinity) return { subject, rule: 'must not have a number beyond 1.8e308' }
  if (parsedMembers !== members) return { subject, rule: 'must not repeat a key' }
  return checkValue(subject, validate, value, steps)
}

/** Accepts any text. The counts cover at least the part that a parser reads before its first error. */
function measure(text: string): { depth: number; values: number; members: number } {
  let [level, depth, values, members] = [0, 0, 1, 0]
  let isAtFirstValue = false
  for (let at = 0; at < text.length; at++) {
    const character = text[at] as string
    if (character <= ' ') continue
    const isClosing = character === '}' || character === ']'
    if ((isAtFirstValue && !isClosing) || character === ',') values++
    isAtFirstValue = character === '{' || character === '['
    if (isAtFirstValue) depth = Math.max(depth, ++level)
    else if (isClosing) level--
    else if (character === ':') members++
    else if (character === '"') at = endOfString(text, at)
  }
  return { depth, values, members }
}

/** Returns infinity if a number has overflowed, which would pass as an integer. */
function countMembers(value: Json): number {
  if (value === Infinity || value === -Infinity) return Infinity
  if (typeof value !== 'object' || value === null) return 0
  const isArray = Array.isArray(value)
  const children: readonly Json[] = isArray ? value : Object.values(value)
  return children.reduce((sum: number, child) => sum + countMembers(child), isArray ? 0 : children.length)
}
