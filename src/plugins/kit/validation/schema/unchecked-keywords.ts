// Keywords whose result Troop does not know: `format`, a skipped pattern, and `required` for a read-only
// property. A value is rejected only if it fails whichever way they turn out. They normally pass. Where a
// match counts against the value, as in `not`, the check runs again with all of them failing.
import type { Json } from '../../../../base/json.ts'
import { attempt, type Check, type Evaluated, type SchemaViolation, violation } from './check.ts'
import type { StepBudget } from './step-budget.ts'

/** `unknown` means that the value matches unless an unchecked keyword fails. */
export type Outcome = 'matches' | 'unknown' | 'fails'

/** Clients never see this violation, because the outermost check assumes that unchecked keywords pass. */
export const unproven = violation('unchecked', 'must be valid')

/** One instance serves a document, since its checks run synchronously. */
export class UncheckedKeywords {
  /** If false, a check passes only if the value is certain to be valid. */
  pass = true
  /** Increases whenever one of the keywords is applied. While it stays the same, `pass` has no effect. */
  uses = 0

  /** Returns the assumed result of an unchecked keyword. */
  apply(): SchemaViolation | undefined {
    this.uses++
    return this.pass ? undefined : unproven
  }

  /** Runs `attempt` with another value of `pass`. */
  assuming(pass: boolean, check: Check, value: Json, steps: StepBudget, evaluated?: Evaluated) {
    const outer = this.pass
    this.pass = pass
    try {
      return attempt(check, value, steps, evaluated)
    } finally {
      this.pass = outer
    }
  }

  /** Adds to `evaluated` unless the outcome counts as a failure under the current assumption. */
  outcomeOf(check: Check, value: Json, steps: StepBudget, evaluated?: Evaluated): Outcome {
    const { pass, uses } = this
    const found = attempt(check, value, steps, evaluated)
    const isSame = this.uses === uses || !found !== pass
    if (isSame || !found === !this.assuming(!pass, check, value, steps)) return found ? 'fails' : 'matches'
    return 'unknown'
  }
}
