// The functions that schemas are compiled to, and their results.
import type { Json } from '../../../../base/json.ts'
import type { StepBudget } from './step-budget.ts'

export interface SchemaViolation {
  /** A JSON pointer into the value, '' for the root. A name that only the client supplied appears as `*`. */
  readonly location: string
  /** The same with `*` for array indexes, so that reports can group by it. */
  readonly generalLocation: string
  readonly keyword: string
  /** A short predicate, such as `must be an integer`. It contains nothing from the value. */
  readonly rule: string
  /** If the value itself has the wrong type, the allowed ones as `typeBits`. */
  readonly types?: number
}

/**
 * The property names or item indexes that passed a schema, for `unevaluatedProperties` and
 * `unevaluatedItems`.
 */
export type Evaluated = Set<string | number>

/** Returns the first violation. If `evaluated` is given, the check adds the parts that it covers. */
export type Check = (value: Json, steps: StepBudget, evaluated?: Evaluated) => SchemaViolation | undefined

/** Rules end up in responses and reports, which must stay short. */
const quotedCharsMax = 80

export function violation(keyword: string, rule: string): SchemaViolation {
  return { location: '', generalLocation: '', keyword, rule }
}

/** Returns the violation of a nested value as seen from its ancestor. */
export function nestedViolation(path: string, inner: SchemaViolation, generalPath = path): SchemaViolation {
  const { location, generalLocation, keyword, rule } = inner
  return { location: path + location, generalLocation: generalPath + generalLocation, keyword, rule }
}

export function quote(name: string): string {
  return JSON.stringify(name.length > quotedCharsMax ? `${name.slice(0, quotedCharsMax)}…` : name)
}

/** Returns a check that runs all of `checks` in order. */
export function sequence(checks: readonly Check[]): Check {
  return (value, steps, evaluated) => {
    steps.spend((1 + checks.length) / 4)
    for (const check of checks) {
      const found = check(value, steps, evaluated)
      if (found) return found
    }
    return undefined
  }
}

/** Runs a check with its own set of evaluated parts, which joins `evaluated` only if the check passes. */
export function attempt(check: Check, value: Json, steps: StepBudget, evaluated: Evaluated | undefined) {
  if (!evaluated) return check(value, steps)
  const local: Evaluated = new Set()
  const found = check(value, steps, local)
  steps.spend(1 + local.size)
  if (!found) for (const key of local) evaluated.add(key)
  return found
}
