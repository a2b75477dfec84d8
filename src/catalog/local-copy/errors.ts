import { TroopError } from '../../base/errors.ts'

/** The local copy can't be read or written, or lacks rows. */
export class CopyUnusable extends TroopError {
  constructor(reason: string, cause?: unknown) {
    super('copy-unusable', reason, { cause })
  }
}

/** The former copy cannot be compared with its successor. */
export class FormerCopyUnreadable extends CopyUnusable {
  constructor(cause: unknown) {
    super('the former local copy cannot be read', cause)
  }
}
