import { TroopError } from '../../../base/errors.ts'

/** The counters of a rate limit failed or did not respond. The request may or may not have been counted. */
export class CountersAway extends TroopError {
  constructor(message: string, cause?: unknown) {
    super('counters-away', message, { cause })
  }
}
