import { TroopError } from '../base/errors.ts'
import { keyPrefix } from './keys.ts'

/**
 * Becomes status 503: the row may exist. The message shows only the prefix of the key, since the rest may be
 * a secret. Without a key, the whole catalog is unavailable.
 */
export class LookupUnavailable extends TroopError {
  constructor(key: string | undefined, cause?: unknown) {
    const failed = key === undefined ? 'catalog is not available' : `lookup in ${keyPrefix(key)} failed`
    super('unknown', failed, { cause })
  }
}

export class LookupTimeout extends TroopError {
  constructor(limitMs: number) {
    super('lookup-timeout', `lookup took longer than ${limitMs} ms`)
  }
}

/**
 * The datastore was not queried because it is known to be unreachable. Has the same code as a failed
 * connection, so that callers treat both alike.
 */
export class DatastoreMarkedDown extends TroopError {
  constructor() {
    super('datastore-away', 'the database does not respond')
  }
}

export class LoadOvertaken extends TroopError {
  constructor() {
    super('load-overtaken', 'another load started before this one finished')
  }
}

export class VerifyTimeout extends TroopError {
  constructor(limitMs: number, compared: number) {
    super('audit-timeout', `verification took longer than ${limitMs} ms (keys compared: ${compared})`, {
      hint: 'allow more time',
    })
  }
}

export class VerifyInterrupted extends TroopError {
  constructor(reason: string) {
    super('audit-timeout', `verification was interrupted: ${reason}`, { hint: 'run the command again' })
  }
}

export class LinkLost extends TroopError {
  constructor(reason: string) {
    super('link-lost', `this worker no longer receives changes: ${reason}`)
  }
}
