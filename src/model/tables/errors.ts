// Validation errors.
import { TroopError } from '../../base/errors.ts'

/** Errors by attribute, as a dotted path; a list if there are several. */
export type ValidationIssues = { readonly [path: string]: string | readonly string[] }

/** Invalid input. The Admin API responds with 400 with `errors` as the body. */
export class ValidationError extends TroopError {
  readonly errors: ValidationIssues

  constructor(errors: ValidationIssues) {
    super('invalid', `invalid input: ${Object.values(errors).flat().join('; ')}`, { expose: true })
    this.errors = errors
  }
}
