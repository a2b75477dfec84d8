// Retries a session write that the datastore could not accept, for example while the keyring is being
// activated.
import { backoffMs } from '../../../base/backoff.ts'
import type { PluginHost } from '../../api/host.ts'

/** No attempt begins later than this after the first. */
export const retryLimitMs = 270_000

const pauses = { initialMs: 200, maxMs: 5000 }

/**
 * After these errors, nothing was written. A write with an unknown outcome is not retried: an insert could
 * bring back a session that has ended meanwhile.
 */
const notWritten: ReadonlySet<string | undefined> = new Set(['datastore-away', 'datastore-error'])

/**
 * @param onDelayed  called after the first failure; it may throw to give up
 * @throws the error of the last attempt
 */
export async function retryWrite<T>(
  { clock, random }: Pick<PluginHost, 'clock' | 'random'>,
  write: () => Promise<T>,
  onDelayed: (error: unknown) => void,
): Promise<T> {
  const endMs = clock.monotonic() + retryLimitMs
  for (let attempt = 0; ; attempt++) {
    try {
      return await write()
    } catch (error) {
      const pauseMs = backoffMs(attempt, pauses, random)
      // A worker's writer reports the datastore's error code as `reason`.
      const { reason } = error as { reason?: string }
      if (!notWritten.has(reason) || clock.monotonic() + pauseMs > endMs) throw error
      if (attempt === 0) onDelayed(error)
      await new Promise<void>((resolve) => clock.after(pauseMs, resolve))
    }
  }
}
