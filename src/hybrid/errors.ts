// Errors of the links between data planes and control planes.
import { TroopError } from '../base/errors.ts'

/** A data plane could not open a link to one address. */
export class LinkFailed extends TroopError {
  /** @param why  the rest of the message after the address */
  constructor(address: string, why: string, options: { hint?: string | undefined; cause?: unknown } = {}) {
    super('link-failed', `${address} ${why}`, options)
  }
}

/** The rows of this table are not among those that plugins issue to callers. */
export class WriteRefused extends TroopError {
  constructor(table: string) {
    super('write-refused', `a data plane is not allowed to write to the table ${table}`, { expose: true })
  }
}
