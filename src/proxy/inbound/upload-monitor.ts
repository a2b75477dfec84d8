// Decides whether a client sends the body of its request too slowly.
import { DataRateMonitor, type MinDataRate } from './data-rate-monitor.ts'

export interface UploadProgress {
  /** True while the gateway waits for more of the body. */
  readonly isAwaited: boolean
  readonly receivedBytes: number
  readonly sentBytes: number
  /** The idle timeout of a bidirectional stream, or undefined for an ordinary upload. See `Reply`. */
  readonly conversationIdleMs: number | undefined
}

export class UploadMonitor {
  readonly #monitor = new DataRateMonitor()

  /**
   * Called periodically. An upload must maintain `rate`, while a bidirectional stream stays alive with any
   * byte in either direction.
   */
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
