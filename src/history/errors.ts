// Errors of looking back.
import { TroopError } from '../base/errors.ts'

/** The log cannot tell how the configuration was at a position or a time. */
export class PastUnknown extends TroopError {
  constructor(message: string) {
    super('past-unknown', message, { expose: true })
  }
}

/** Neither the gateway nor its log has the entity. */
export class SubjectUnknown extends TroopError {
  constructor(message: string) {
    super('subject-unknown', message, { expose: true })
  }
}
