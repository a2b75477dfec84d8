// Derives the index keys (host, path prefix, header) under which a route with an expression is stored. Every
// request that meets the expression matches one of its keys, so the expression is evaluated for few other
// requests. A comparison that the index cannot use makes a key less selective, but never wrong.
import type { Comparison, Expression } from '../../../model/expression/expression.ts'
import type { HeaderCondition } from './header-condition.ts'
import { type NamePattern, nameCharsMax } from './name-pattern.ts'

export interface ExpressionKey {
  readonly host: NamePattern | undefined
  /** The path prefix. */
  readonly path: string
  /** True if the request's path must equal `path`. */
  readonly isExactPath: boolean
  readonly header: HeaderCondition | undefined
}

/** One way to satisfy the expression: a conjunction of comparisons. */
type Alternative = readonly Comparison[]

/**
 * `&&` multiplies the alternatives of its parts. A part that would take their number above this is not
 * indexed, and only checked when the expression is evaluated.
 */
const productMax = 64

export function keysOf(expression: Expression): ExpressionKey[] {
  const keys = alternativesOf(expression).map(keyOf)
  return keys.length === 1 ? keys : [...new Map(keys.map((key) => [JSON.stringify(key), key])).values()]
}

function alternativesOf(expression: Expression): Alternative[] {
  switch (expression.kind) {
    case 'comparison':
      return [isNarrowing(expression) ? [expression] : []]
    case 'not':
      return [[]]
    case 'or': {
      const alternatives = expression.parts.flatMap(alternativesOf)
      return alternatives.some(({ length }) => length === 0) ? [[]] : alternatives
    }
    case 'and':
      return expression.parts.map(alternativesOf).reduce(combine, [[]])
  }
}

function combine(some: Alternative[], others: Alternative[]): Alternative[] {
  if (some.length * others.length > Math.max(productMax, some.length, others.length)) return some
  return some.flatMap((one) => others.map((other) => [...one, ...other].slice(0, productMax)))
}

function isNarrowing(comparison: Comparison): boolean {
  return Boolean(hostOf(comparison) ?? headerOf(comparison) ?? (pathOf(comparison) || segmentsOf(comparison)))
}

function keyOf(alternative: Alternative): ExpressionKey {
  const hosts = alternative.flatMap((comparison) => hostOf(comparison) ?? [])
  const exact = alternative.find((comparison) => comparison.operator === '==' && pathOf(comparison) !== '')
  const paths = exact ? [pathOf(exact)] : [...alternative.map(pathOf), segmentPath(alternative)]
  return {
    host: hosts.find(({ kind }) => kind === 'exact') ?? hosts[0],
    path: paths.reduce((longest, path) => (path.length > longest.length ? path : longest)),
    isExactPath: exact !== undefined,
    header: alternative.map(headerOf).find((header) => header),
  }
}

/** The host table only indexes complete DNS labels. */
function hostOf({ subject, operator, operand }: Comparison): NamePattern | undefined {
  if (subject.name !== 'http.host') return undefined
  const text = operator === '~' ? operand.beginning : String(operand)
  if (operator === '==') return { kind: 'exact', text, port: undefined }
  if (!text.includes('.') || text.length > nameCharsMax) return undefined
  if (operator === '=^') return { kind: 'ending', text: text.slice(text.indexOf('.')), port: undefined }
  if (operator !== '^=' && operator !== '~') return undefined
  return { kind: 'beginning', text: text.slice(0, text.lastIndexOf('.') + 1), port: undefined }
}

function pathOf({ subject, isLower, operator, operand }: Comparison): string {
  if (subject.name !== 'http.path' || isLower) return ''
  if (operator === '~') return operand.beginning
  return operator === '==' || operator === '^=' ? String(operand) : ''
}

function segmentsOf({ subject, isLower, operator, operand }: Comparison) {
  if (subject.name !== 'http.path.segments' || isLower || operator !== '==') return undefined
  return { first: subject.first, last: subject.last, text: String(operand) }
}

/** Returns the path prefix that is fixed by consecutive segment comparisons, starting at segment `from`. */
function segmentPath(alternative: Alternative, from = 0): string {
  const next = alternative.map(segmentsOf).find((segments) => segments?.first === from)
  return next ? `/${next.text}${segmentPath(alternative, next.last + 1)}` : ''
}

/** The header table lowercases byte by byte, which agrees with the `lower()` function only for ASCII. */
function headerOf({ subject, operator, operand }: Comparison): HeaderCondition | undefined {
  if (subject.name !== 'http.headers' || operator !== '==' || /[^ -~]/.test(String(operand))) return undefined
  return { key: subject.key, values: [String(operand).toLowerCase()], regexes: [] }
}
