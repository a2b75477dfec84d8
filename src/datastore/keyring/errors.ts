import { TroopError } from '../../base/errors.ts'

/** The activation of a keyring key was rejected, and nothing was changed. */
export class ActivationRefused extends TroopError {
  constructor(message: string, hint: string, cause?: unknown) {
    super('activation-refused', message, { hint, cause, expose: true })
  }
}
