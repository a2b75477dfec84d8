// The reason why a request is invalid. It never contains text from the request.
import type { Json } from '../../../base/json.ts'
import type { RequestPart } from '../../../reports/request-violation.ts'
import { OtherSpelling, StepsExceeded } from './schema/errors.ts'
import type { Validate } from './schema/schema-compiler.ts'
import type { StepBudget } from './schema/step-budget.ts'

export interface Subject {
  readonly part: RequestPart
  /** Such as `body` or `query parameter limit`. */
  readonly label: string
}

export interface Violation {
  readonly subject: Subject
  /** A predicate, such as `must be an integer`. */
  readonly rule: string
  /** See `SchemaViolation`. */
  readonly location?: string
  readonly generalLocation?: string
  readonly keyword?: string
  /** True if the request may be valid, but checking it would exceed a limit. */
  readonly isTooComplex?: boolean
}

export const bodySubject: Subject = { part: 'body', label: 'body' }
export const contentTypeSubject: Subject = { part: 'body', label: 'Content-Type' }

export const raiseBudgetHint = 'proxy.validation_budget raises the limit'

export function checkValue(
  subject: Subject,
  validate: Validate,
  value: Json,
  steps: StepBudget,
): Violation | undefined {
  try {
    const found = validate(value, steps)
    return found && { subject, ...found }
  } catch (error) {
    if (error instanceof OtherSpelling) return { subject, rule: error.message }
    if (!(error instanceof StepsExceeded)) throw error
    const advice = error.advice ? `${error.advice}; ` : ''
    return {
      subject,
      rule: `takes too many steps to validate (${advice}${raiseBudgetHint})`,
      isTooComplex: true,
    }
  }
}

/** Returns a message such as `body /items/0/price must be an integer`. */
export function describeViolation({ subject, rule }: Violation, location: string | undefined): string {
  return location ? `${subject.label} ${location} ${rule}` : `${subject.label} ${rule}`
}
