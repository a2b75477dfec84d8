// Keywords that compare or scan values.
import { hash } from 'node:crypto'
import { isObject, type Json } from '../../../../base/json.ts'
import { type Check, violation } from './check.ts'
import { namesOf } from './object-checks.ts'
import type { SchemaDocument, SchemaNode } from './schema-node.ts'
import { StepBudget } from './step-budget.ts'

/** V8 hashes only the length of a very long string, so a set of such strings would take quadratic time. */
const fingerprintCharsMax = 1000

export function valueChecks({ keywords, pointer, document }: SchemaNode): (Check | undefined)[] {
  const { const: constant, multipleOf, pattern } = keywords
  return [
    constant === undefined ? undefined : oneOfValues([constant], 'const', 'must be the allowed value'),
    keywords.enum && oneOfValues(keywords.enum, 'enum', 'must be one of the allowed values'),
    multipleOf === undefined ? undefined : multipleCheck(multipleOf),
    pattern === undefined ? undefined : patternCheck(document, pattern, `${pointer}/pattern`),
    keywords.uniqueItems ? uniqueItems : undefined,
  ]
}

function oneOfValues(allowed: readonly Json[], keyword: string, rule: string): Check {
  const unlimited = new StepBudget(Infinity)
  const scalars = new Set(allowed.filter(isScalar))
  const fingerprints = allowed
    .filter((value) => !isScalar(value))
    .map((value) => fingerprint(value, unlimited))
  const others = fingerprints.length > 0 ? new Set(fingerprints) : undefined
  const different = violation(keyword, rule)
  return (value, steps) => {
    if (isScalar(value)) return scalars.has(value) ? undefined : different
    return others?.has(fingerprint(value, steps)) ? undefined : different
  }
}

/** Reports whether a set can look up the value as it is, in constant time. */
function isScalar(value: Json): boolean {
  return typeof value === 'string'
    ? value.length <= fingerprintCharsMax
    : value === null || typeof value !== 'object'
}

const uniqueItems: Check = (value, steps) => {
  if (!Array.isArray(value) || value.length < 2) return undefined
  steps.spend(value.length)
  const distinct = new Set(value.map((item) => fingerprint(item, steps)))
  return distinct.size < value.length ? violation('uniqueItems', 'must not have duplicate items') : undefined
}

/** Returns a short string that is the same for two values only if they are equal as JSON. */
function fingerprint(value: Json, steps: StepBudget): string {
  const text = canonicalText(value, steps)
  steps.spend(2 + text.length / 24)
  return text.length > fingerprintCharsMax
    ? `#${hash('sha256', Buffer.from(text, 'utf16le'), 'base64')}`
    : text
}

function canonicalText(value: Json, steps: StepBudget): string {
  if (Array.isArray(value)) return `[${value.map((item) => fingerprint(item, steps))}]`
  if (!isObject(value)) return typeof value === 'string' ? withLength(value) : `=${value}`
  const names = namesOf(value, steps)
  steps.spend((names.length * Math.log2(names.length + 1)) / 8)
  names.sort()
  return `{${names.map((name) => withLength(name) + fingerprint(value[name] as Json, steps))}}`
}

/** A length marks the end of a string without the cost of escaping it. */
function withLength(text: string): string {
  return `${text.length}:${text}`
}

function multipleCheck(divisor: number): Check {
  const indivisible = violation('multipleOf', `must be a multiple of ${divisor}`)
  const unit = toDecimal(divisor)
  return (value, steps) => {
    if (typeof value !== 'number') return undefined
    if (!Number.isFinite(value)) return indivisible
    if (Number.isSafeInteger(value) && Number.isSafeInteger(divisor))
      return value % divisor ? indivisible : undefined
    const { digits, exponent } = toDecimal(value)
    const shift = exponent - unit.exponent
    steps.spend(3 + Math.abs(shift) / 3)
    const scale = 10n ** BigInt(Math.abs(shift))
    const remainder = shift >= 0 ? (digits * scale) % unit.digits : digits % (unit.digits * scale)
    return remainder === 0n ? undefined : indivisible
  }
}

/** Returns the shortest decimal that rounds to the number, as `digits × 10 ** exponent`. */
function toDecimal(number: number): { digits: bigint; exponent: number } {
  const text = number.toExponential()
  const point = text.indexOf('.')
  const end = text.indexOf('e')
  const fractionDigits = point < 0 ? 0 : end - point - 1
  return {
    digits: BigInt(text.slice(0, end).replace('.', '')),
    exponent: Number(text.slice(end + 1)) - fractionDigits,
  }
}

function patternCheck({ patterns, unchecked }: SchemaDocument, source: string, pointer: string): Check {
  const matches = patterns.get(source, pointer)
  if (!matches) return (value) => (typeof value === 'string' ? unchecked.apply() : undefined)
  const mismatch = violation('pattern', 'must match the pattern')
  return (value, steps) => (typeof value !== 'string' || matches(value, steps) ? undefined : mismatch)
}
