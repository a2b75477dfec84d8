// Evaluates a route expression: whether a request or a connection meets it, and which part of a request's
// path the expression matched.
import { foldCase } from '../../../base/letter-case.ts'
import type { Comparison, Expression, Test } from '../../../model/expression/expression.ts'
import type { Captures } from '../../../model/regex/path-regex.ts'
import { type ReadValues, type Value, type Values, valuesOf } from './expression-values.ts'
import type { RequestAttributes } from './request-attributes.ts'

export interface ExpressionMatch {
  /** The path prefix that `strip_path` removes. */
  readonly path: string
  readonly captures: Captures | undefined
}

/** A server may read any one value of a repeated header or parameter. This says which must match. */
export type Quantifier = 'some' | 'every'

/** @param isNegated  true within an odd number of `!` */
type Decide = (comparison: Comparison, isNegated: boolean) => boolean

/** Called for each value that passes a comparison. */
type OnPass = (comparison: Comparison, value: Value) => void

export function isExpressionMet(expression: Expression, request: RequestAttributes): boolean {
  return evaluate(expression, (one) => evaluateComparison(one, valuesOf(one.subject, request)), false)
}

export function isMetByValues(expression: Expression, read: ReadValues): boolean {
  return evaluate(expression, (one) => evaluateComparison(one, read(one.subject)), false)
}

/**
 * See `isMetLoosely`.
 * @param paths  the request's path in folded case, with and without its final slash
 */
export function isExpressionMetLoosely(
  expression: Expression,
  request: RequestAttributes,
  paths: readonly string[],
  quantifier: Quantifier,
): boolean {
  const decide: Decide = (comparison, isNegated) => {
    const { subject, operator } = comparison
    if (!subject.name.startsWith('http.path')) {
      const isAny = comparison.isAny || (quantifier === 'some') !== isNegated
      return evaluateComparison({ ...comparison, isAny }, valuesOf(subject, request))
    }
    return paths[operator === '!=' ? 'every' : 'some']((path) => {
      const value = valuesOf(subject, { ...request, path })
      return value !== undefined && compareFolded(value as Value, comparison)
    })
  }
  return evaluate(expression, decide, false)
}

/**
 * As in Kong (src/interpreter.rs of atc-router), the last comparison of `http.path` that passes gives the
 * path, and all regular expressions give captures.
 * @param request  must meet the expression
 */
export function expressionMatch(expression: Expression, request: RequestAttributes): ExpressionMatch {
  let path = ''
  let captures: Captures | undefined
  const onPass = (comparison: Comparison, value: Value) => {
    const found = comparison.operator === '~' ? comparison.operand.match(value as string) : undefined
    if (found?.captures) captures = Object.assign(Object.create(null), captures, found.captures)
    if (comparison.subject.name !== 'http.path' || !strippingOperators.includes(comparison.operator)) return
    const text = found?.text ?? (comparison.operand as string)
    // Only a match at the start of the path is stripped. For a later match, Kong would strip that many
    // characters from the start.
    path = (value as string).startsWith(text) ? request.path.slice(0, text.length) : ''
  }
  evaluate(expression, (one) => evaluateComparison(one, valuesOf(one.subject, request), onPass), false)
  return { path, captures }
}

const strippingOperators: readonly string[] = ['==', '^=', '=^', '~']

function evaluate(expression: Expression, decide: Decide, isNegated: boolean): boolean {
  switch (expression.kind) {
    case 'and':
      return expression.parts.every((part) => evaluate(part, decide, isNegated))
    case 'or':
      return expression.parts.some((part) => evaluate(part, decide, isNegated))
    case 'not':
      return !evaluate(expression.part, decide, !isNegated)
    case 'comparison':
      // A regular expression that cannot be evaluated counts as matching, so that its route rejects the
      // request (fail closed). `!` must not undo that.
      if (isNegated && expression.operator === '~' && expression.operand.fault) return false
      return decide(expression, isNegated)
  }
}

/** A field without a value fails every comparison, including `!=`. */
function evaluateComparison(comparison: Comparison, values: Values, onPass?: OnPass): boolean {
  if (typeof values !== 'object') return values !== undefined && passes(comparison, values, onPass)
  const isPassing = (value: Value) => passes(comparison, value, onPass)
  return comparison.isAny ? values.some(isPassing) : values.length > 0 && values.every(isPassing)
}

function passes(comparison: Comparison, given: Value, onPass: OnPass | undefined): boolean {
  const value = comparison.isLower ? (given as string).toLowerCase() : given
  const hasPassed = compare(value, comparison)
  if (hasPassed) onPass?.(comparison, value)
  return hasPassed
}

function compareFolded(value: Value, test: Test): boolean {
  if (test.operator === '~') return test.operand.matchesFolded(value as string)
  const operand = typeof test.operand === 'string' ? foldCase(test.operand) : test.operand
  return compare(value, { operator: test.operator, operand } as Test)
}

/** The parser has checked that the operator fits the type of the value. */
function compare(value: Value, { operator, operand }: Test): boolean {
  const text = value as string
  const number = value as number
  switch (operator) {
    case '==':
      return value === operand
    case '!=':
      return value !== operand
    case '^=':
    case 'in':
      return text.startsWith(operand)
    case 'not in':
      return !text.startsWith(operand)
    case '=^':
      return text.endsWith(operand)
    case 'contains':
      return text.includes(operand)
    case '~':
      return text.startsWith(operand.beginning) && operand.matches(text)
    case '<':
      return number < operand
    case '<=':
      return number <= operand
    case '>':
      return number > operand
    case '>=':
      return number >= operand
  }
}
