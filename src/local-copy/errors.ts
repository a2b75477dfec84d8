import { TroopError } from '../base/errors.ts'

/** The local copy can't be read or written, or lacks rows. */
export class CopyUnusable extends TroopError {
  constructor(reason: string, cause?: unknown) {
    super('copy-unusable', reason, { cause })
  }
}
