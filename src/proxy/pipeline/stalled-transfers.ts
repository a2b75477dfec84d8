// Ends stalled uploads, downloads and tunnels under severe memory pressure. Backpressure bounds the memory
// of one transfer, but not the sum: after a large read or write, node:tls keeps about 100 kB until the
// connection closes.

import type { Clock } from '../../base/clock.ts'
import { type Memory, sweepMs } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'

export interface Transfer {
  /**
   * Grows while a body or a tunnel moves. Undefined if no data is in transit, as for an idle WebSocket or a
   * request that waits for its service.
   */
  readonly movedBytes: number | undefined
  /** True if it waits for a client to send. Otherwise it waits for a peer to read. */
  readonly awaitsUpload?: boolean
  /**
   * True while the transfer may be waiting for input that the worker has stopped reading, which does not
   * count as stalling.
   */
  readonly isInputSuspended?: boolean
  /** Responds with 503 if it still can, and returns a function that closes the connection or stream. */
  endStalled(): () => void
}

/**
 * A transfer has stalled after this many sweeps (periodic checks under memory pressure) without a byte. On a
 * busy worker the sweeps are late, so the decision is too.
 */
export const stalledSweeps = 12

/**
 * A reader's progress shows only when it reopens its window. At 10 kB/s, it needs up to half a minute to
 * drain its buffers that far. Under extreme pressure, the node cannot wait so long.
 */
export const stalledReaderSweeps = 120

/**
 * The fraction of open transfers that one sweep may end. The next measurement shows whether more must be
 * ended.
 */
const endedFraction = 1 / 16

interface Progress {
  readonly bytes: number
  silentSweeps: number
}

export class StalledTransfers {
  readonly #memory: Memory
  readonly #clock: Clock
  readonly #list: () => readonly Transfer[]
  readonly #progress = new WeakMap<Transfer, Progress>()
  #isEnding = false
  readonly stop: () => void

  constructor(memory: Memory, clock: Clock, list: () => readonly Transfer[]) {
    this.#memory = memory
    this.#clock = clock
    this.#list = list
    this.stop = memory.onPressure(() => this.#sweep())
  }

  #sweep(): void {
    const all = this.#list()
    const stalled = all.filter(
      (transfer) => this.#countSilentSweeps(transfer) >= this.#stallThresholdFor(transfer),
    )
    // Once it has begun, keep ending transfers until the budget's reserve is free for other services.
    this.#isEnding = this.#isEnding
      ? this.#memory.pressure >= Pressure.high
      : this.#memory.pressure >= Pressure.severe
    // A node with few transfers is low on memory for another reason, such as its configuration.
    if (!this.#isEnding || !this.#memory.isFilledBy(all.length)) return
    const silenceOf = (transfer: Transfer) => (this.#progress.get(transfer) as Progress).silentSweeps
    const closers = stalled
      .sort((a, b) => silenceOf(b) - silenceOf(a))
      .slice(0, Math.ceil(all.length * endedFraction))
      .map((transfer) => transfer.endStalled())
    // A rejected client has this long to read its response.
    this.#clock.after(sweepMs, () => {
      for (const close of closers) close()
    })
  }

  #stallThresholdFor(transfer: Transfer): number {
    return this.#memory.pressure >= Pressure.extreme || transfer.awaitsUpload
      ? stalledSweeps
      : stalledReaderSweeps
  }

  #countSilentSweeps(transfer: Transfer): number {
    const bytes = transfer.movedBytes
    const progress = this.#progress.get(transfer)
    if (progress && progress.bytes === bytes)
      return transfer.isInputSuspended ? progress.silentSweeps : ++progress.silentSweeps
    if (bytes === undefined) this.#progress.delete(transfer)
    else this.#progress.set(transfer, { bytes, silentSweeps: 0 })
    return 0
  }
}
