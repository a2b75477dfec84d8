import { TroopError } from '../../../base/errors.ts'

/** The result is unknown, or the request was not counted. */
export class CountersAway extends TroopError {
  constructor(message: string, cause?: unknown) {
    super('counters-away', message, { cause })
  }
}
