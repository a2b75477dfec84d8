// The clock of the plugin test bench: the system clock with an offset. Advancing it fires the timers that
// become due.
import { type Clock, systemClock, type Timer } from '../base/clock.ts'

interface PendingTimer {
  readonly atMs: number
  readonly timer: Timer
  readonly call: () => void
}

export class BenchClock implements Clock {
  /** The offsets of the wall clock and of the monotonic clock. */
  #wallMs = 0
  #monotonicMs = 0
  readonly #waiting = new Set<PendingTimer>()

  now(): number {
    return systemClock.now() + this.#wallMs
  }

  monotonic(): number {
    return systemClock.monotonic() + this.#monotonicMs
  }

  after(delayMs: number, call: () => void): Timer {
    const due = () => {
      this.#waiting.delete(waiting)
      call()
    }
    const waiting: PendingTimer = {
      atMs: this.monotonic() + delayMs,
      timer: systemClock.after(delayMs, due),
      call: due,
    }
    this.#waiting.add(waiting)
    return {
      cancel: () => {
        waiting.timer.cancel()
        this.#waiting.delete(waiting)
      },
    }
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted) return resolve()
      const timer = this.after(delayMs, resolve)
      signal?.addEventListener('abort', () => {
        timer.cancel()
        resolve()
      })
    })
  }

  /** Skips time and fires due timers, in order, before it returns. */
  advance(ms: number): void {
    this.#wallMs += ms
    this.#monotonicMs += ms
    const now = this.monotonic()
    const due = [...this.#waiting].filter(({ atMs }) => atMs <= now).sort((a, b) => a.atMs - b.atMs)
    for (const { timer, call } of due) {
      timer.cancel()
      call()
    }
  }

  /** Sets the date, e.g. `2026-11-26T17:00:00Z`. Durations and timers stay unchanged. */
  set(to: string | number | Date): void {
    const ms = new Date(to).getTime()
    if (Number.isNaN(ms)) throw new TypeError(`${JSON.stringify(to)} is not a valid date`)
    this.#wallMs += ms - this.now()
  }
}
