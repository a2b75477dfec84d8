// Errors from reading the change history.
import { TroopError } from '../../base/errors.ts'

/** The configuration at a change number or time cannot be reconstructed from the log. */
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

/** A search timed out because the index is missing and it had to read the entire log. */
export class LogNotIndexed extends TroopError {
  constructor(cause: unknown) {
    const message =
      'the log is too long to search without its index, which a node is building in the background: try again in a few minutes'
    super('log-not-indexed', message, { cause, expose: true })
  }
}
