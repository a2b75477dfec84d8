import { describeError } from '../../base/errors.ts'

/**
 * Runs `prepare`, and returns its error message if it throws. So `checkStored` validates a configuration with
 * the same code that runs it.
 */
export function validatePreparation(prepare: () => unknown): string | undefined {
  try {
    prepare()
    return undefined
  } catch (error) {
    return describeError(error)
  }
}
