// A clock that only tests move.
import type { Clock, Timer } from '../../../src/base/clock.ts'

export class ManualClock implements Clock {
  #nowMs = 0
  readonly #timers = new Set<{ readonly atMs: number; readonly call: () => void }>()

  now(): number {
    return this.#nowMs
  }

  /** Number of pending timers. */
  get pending(): number {
    return this.#timers.size
  }

  /** Time until the next timer is due; infinite without one. */
  get idleMs(): number {
    return this.#timers.values().reduce((least, { atMs }) => Math.min(least, atMs), Infinity) - this.#nowMs
  }

  hasTimerIn(delayMs: number): boolean {
    return this.#timers.values().some(({ atMs }) => atMs === this.#nowMs + delayMs)
  }

  monotonic(): number {
    return this.#nowMs
  }

  after(delayMs: number, call: () => void): Timer {
    const timer = { atMs: this.#nowMs + delayMs, call }
    this.#timers.add(timer)
    return { cancel: () => this.#timers.delete(timer) }
  }

  sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted) return resolve()
      this.after(delayMs, resolve)
      signal?.addEventListener('abort', () => resolve(), { once: true })
    })
  }

  /** Runs due timers in order, each at its own time. */
  advance(ms: number): void {
    const until = this.#nowMs + ms
    for (let due = this.#due(until); due; due = this.#due(until)) {
      this.#timers.delete(due)
      this.#nowMs = Math.max(this.#nowMs, due.atMs)
      due.call()
    }
    this.#nowMs = until
  }

  /** Moves like the clock of a paused process: timers due meanwhile run late, after the pause. */
  hold(ms: number): void {
    this.#nowMs += ms
    this.advance(0)
  }

  #due(until: number) {
    const due = [...this.#timers].filter(({ atMs }) => atMs <= until)
    return due.sort((a, b) => a.atMs - b.atMs)[0]
  }
}
