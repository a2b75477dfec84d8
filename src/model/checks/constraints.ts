// Checks the attributes of a field other than its type, in the same order as Kong. Only the first violated
// one is reported.
import { isObject, type Json } from '../../base/json.ts'
import { Fault } from '../fault.ts'
import { validateRegex } from '../regex/regex.ts'
import type { Constraints } from '../schema.ts'

/** @param value  not null, and of the type that the constraints are for */
export function checkConstraints(limits: Constraints, value: Json): Fault | undefined {
  const issue =
    checkAnyValue(limits, value) ??
    (typeof value === 'number' ? checkNumber(limits, value) : undefined) ??
    (typeof value === 'string' ? checkString(limits, value) : undefined) ??
    (Array.isArray(value) ? checkList(limits, value) : undefined) ??
    (isObject(value) ? checkLength(limits, Object.keys(value).length, 0) : undefined)
  return issue && (limits.fault ?? issue)
}

function checkAnyValue({ eq, ne, one_of, not_one_of }: Constraints, value: Json): Fault | undefined {
  if (eq !== undefined && value !== eq) return new Fault('equal', eq)
  if (ne !== undefined && value === ne) return new Fault('not-equal', ne)
  if (not_one_of?.includes(value)) return new Fault('not-one-of', not_one_of)
  if (one_of && !one_of.includes(value)) return new Fault('one-of', one_of)
  return undefined
}

function checkNumber({ gt, timestamp, between }: Constraints, value: number): Fault | undefined {
  if (gt !== undefined && value <= gt) return new Fault('greater-than', gt)
  if (timestamp && value <= 0) return new Fault('timestamp')
  if (between && (value < between[0] || value > between[1])) return new Fault('between', ...between)
  return undefined
}

function checkString(limits: Constraints, value: string): Fault | undefined {
  const { uuid, is_regex, starts_with, format } = limits
  if (uuid && !isUuid(value)) return new Fault('uuid')
  if (is_regex && validateRegex(value) !== undefined) return new Fault('regex', value)
  const issue = checkLength(limits, Buffer.byteLength(value), 1)
  if (issue) return issue
  if (starts_with !== undefined && !value.startsWith(starts_with))
    return new Fault('starts-with', starts_with)
  return checkPatterns(limits, value) ?? format?.(value)
}

function checkPatterns(
  { match_none, match, match_all, match_any }: Constraints,
  value: string,
): Fault | undefined {
  const violated =
    match_none?.find(({ pattern }) => pattern.isIn(value)) ??
    (match && !match.isIn(value) ? { fault: undefined } : undefined) ??
    match_all?.find(({ pattern }) => !pattern.isIn(value)) ??
    (match_any?.patterns.some((pattern) => pattern.isIn(value)) ? undefined : match_any)
  return violated && (violated.fault ?? new Fault('pattern', value))
}

function checkList(limits: Constraints, values: readonly Json[]): Fault | undefined {
  const { contains, mutually_exclusive_subsets: subsets } = limits
  const issue = checkLength(limits, values.length, 0)
  if (issue) return issue
  if (contains !== undefined && !values.includes(contains)) return new Fault('contains', contains)
  const sets = subsets?.filter((subset) => subset.some((member) => values.includes(member))) ?? []
  return sets.length > 1 ? new Fault('exclusive-sets', sets) : undefined
}

function checkLength(limits: Constraints, length: number, defaultMin: number): Fault | undefined {
  const { len_eq, len_min = defaultMin, len_max } = limits
  if (len_eq !== undefined && length !== len_eq) return new Fault('length-equal', len_eq)
  if (length < len_min) return new Fault('length-min', len_min)
  if (len_max !== undefined && length > len_max) return new Fault('length-max', len_max)
  return undefined
}

export function isUuid(value: string): boolean {
  return /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(value)
}
