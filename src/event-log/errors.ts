// Errors that occur while a node follows the event log.
import { TroopError } from '../base/errors.ts'
import type { Position } from '../base/stamp.ts'

export class NotReached extends TroopError {
  constructor(position: Position, applied: Position, limitMs: number) {
    super(
      'not-reached',
      `change ${position} was not applied within ${limitMs} ms: this node is at change ${applied}`,
    )
  }
}

/**
 * A subscriber rejects a transaction because the log previously had a different one at that position: the
 * history has diverged, for example after a restore.
 */
export class OtherHistory extends TroopError {
  constructor() {
    super('other-history', 'the log has lost changes that this node has acknowledged')
  }
}
