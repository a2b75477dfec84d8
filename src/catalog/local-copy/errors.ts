import { TroopError } from '../../base/errors.ts'

/** The local copy can't be read or written, or lacks rows. */
export class CopyUnusable extends TroopError {
  constructor(reason: string, cause?: unknown) {
    super('copy-unusable', reason, { cause })
  }
}

/** The local copy or its receipt may be intact, and can be used once the node has the key. */
export class CopyKeyMissing extends CopyUnusable {
  constructor(keyId: string) {
    super(`the copy is sealed with the key ${keyId}, which is not in keyring_keys`)
  }
}

/** The previous copy cannot be compared with the next copy. */
export class FormerCopyUnreadable extends CopyUnusable {
  constructor(cause: unknown) {
    super('the previous local copy cannot be read', cause)
  }
}

/** Someone has deleted or replaced the file of a running node. */
export class CopyReplaced extends CopyUnusable {
  constructor() {
    super('the file was deleted or replaced')
  }
}
