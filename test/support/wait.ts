// Waits for conditions that no event announces.
import { systemClock } from '../../src/base/clock.ts'

/**
 * Waits until `condition` holds, up to the test's own timeout. The pauses grow with the wait, since a
 * condition that sends requests would otherwise take a core from the nodes that it waits for.
 */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  const startMs = systemClock.monotonic()
  while (!(await condition())) {
    const waitedMs = systemClock.monotonic() - startMs
    await systemClock.sleep(Math.min(5 + Math.floor(waitedMs / 20), 50))
  }
}

/** Repeats a request, and returns the first result that `isFinal` accepts. */
export async function askUntil<T>(ask: () => Promise<T>, isFinal: (result: T) => boolean): Promise<T> {
  let result: T | undefined
  await until(async () => {
    result = await ask()
    return isFinal(result)
  })
  return result as T
}
