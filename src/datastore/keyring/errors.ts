import { TroopError } from '../../base/errors.ts'

/** An activation of the keyring has changed nothing. */
export class ActivationRefused extends TroopError {
  constructor(message: string, hint: string, cause?: unknown) {
    super('activation-refused', message, { hint, cause, expose: true })
  }
}
