// The rights of this tab's token. The Admin API decides; the page only hides the actions that it would
// refuse.
import { signal } from '@preact/signals'

/** Follows the last response. Views wait for one before they show anything. */
export const canWrite = signal(true)

export function learnRights(headers: Headers): void {
  canWrite.value = headers.get('X-Troop-Rights') !== 'read'
}
