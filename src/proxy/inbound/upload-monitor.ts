// Decides whether a client sends the body of its request too slowly.
import { DataRateMonitor, type MinDataRate } from './data-rate-monitor.ts'

export interface UploadProgress {
  /** True while the gateway waits for more of the body. */
  readonly isAwaited: boolean
  readonly receivedBytes: number
  readonly sentBytes: number
  /** See `Reply`. */
  readonly conversationIdleMs: number | undefined
}

export class UploadMonitor {
  readonly #monitor = new DataRateMonitor()

  /** Called by every sweep. An upload has to keep to `rate`, while any byte keeps a conversation alive. */
  isTooSlow(progress: UploadProgress, now: number, rate: MinDataRate): boolean {
    const { isAwaited, receivedBytes, sentBytes, conversationIdleMs } = progress
    const isUpload = conversationIdleMs === undefined
    const bytes = isUpload ? receivedBytes : receivedBytes + sentBytes
    if (!isAwaited) {
      this.#monitor.restart(bytes, now)
      return false
    }
    if (isUpload) return this.#monitor.isTooSlow(bytes, now, rate)
    const graceMs = Math.max(rate.graceMs, conversationIdleMs)
    return this.#monitor.isTooSlow(bytes, now, { graceMs, bytesPerSecond: 0 })
  }
}
