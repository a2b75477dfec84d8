// The `expression` of a route, in the language of Kong's router, as a tree. parser.ts builds it, and the
// router evaluates it.
import type { Subject } from './subjects.ts'
import type { ValueRegex } from './value-regex.ts'

export type Expression = Comparison | Junction | Negation

interface Part {
  /** The source text of this part. */
  readonly source: string
}

export interface Junction extends Part {
  readonly kind: 'and' | 'or'
  readonly parts: readonly Expression[]
  /** Whether it has parentheses of its own. */
  readonly isEnclosed: boolean
}

export interface Negation extends Part {
  readonly kind: 'not'
  readonly part: Expression
}

export type Comparison = Part &
  Test & {
    readonly kind: 'comparison'
    readonly subject: Subject
    /** `lower(…)`: the request's values are compared in lower case. */
    readonly isLower: boolean
    /** `any(…)`: one of the request's values has to pass the test, instead of all of them. */
    readonly isAny: boolean
  }

/** Addresses and ranges are bit strings (base/net/address-bits.ts). */
export type Test =
  | { readonly operator: '==' | '!='; readonly operand: string | number }
  | { readonly operator: '^=' | '=^' | 'contains' | 'in' | 'not in'; readonly operand: string }
  | { readonly operator: '<' | '<=' | '>' | '>='; readonly operand: number }
  | { readonly operator: '~'; readonly operand: ValueRegex }

export type Operator = Test['operator']

export function comparisonsOf(expression: Expression): Comparison[] {
  if (expression.kind === 'comparison') return [expression]
  return expression.kind === 'not' ? comparisonsOf(expression.part) : expression.parts.flatMap(comparisonsOf)
}

/** Returns the parts that `&&` joins, all of which a request has to meet. */
export function termsOf(expression: Expression): Expression[] {
  return expression.kind === 'and' ? expression.parts.flatMap(termsOf) : [expression]
}
