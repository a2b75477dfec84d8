import { describeError } from '../../base/errors.ts'

/**
 * Returns why a stored configuration cannot be prepared, for `checkStored`: the code that runs it decides.
 */
export function validatePreparation(prepare: () => unknown): string | undefined {
  try {
    prepare()
    return undefined
  } catch (error) {
    return describeError(error)
  }
}
