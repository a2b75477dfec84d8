// A process of a simulated machine. It runs when an event arrives, unless it is paused or dead. It has its
// own clocks, which drift and jump like real ones.
import type { Clock, Timer } from '../../src/base/clock.ts'
import type { Random } from '../../src/base/random.ts'
import type { Scheduler } from './scheduler.ts'

export interface ProcessOptions {
  readonly scheduler: Scheduler
  readonly random: Random
  /** The rate of its clocks; 1.0001 gains nine seconds a day. */
  readonly rate?: number
}

/** The Unix time in milliseconds at which simulations begin. */
export const epochMs = 1_700_000_000_000

export class Process {
  readonly clock: Clock
  state: 'running' | 'paused' | 'dead' = 'running'
  /** When the process last resumed after a pause. */
  resumedAtMs = Number.NEGATIVE_INFINITY
  readonly #scheduler: Scheduler
  readonly #random: Random
  readonly #rate: number
  readonly #bornMs: number
  /** How far its wall clock is ahead. */
  #skewMs = 0
  /** For how long the machine slept, which the monotonic clock does not count. */
  #sleptMs = 0
  #pausedAtMs = 0
  /** The events that arrived during a pause. Timers run first, as in an event loop that wakes up. */
  #late: { timers: (() => void)[]; rest: (() => void)[] } = { timers: [], rest: [] }
  readonly #deaths = new Set<() => void>()

  constructor({ scheduler, random, rate = 1 }: ProcessOptions) {
    this.#scheduler = scheduler
    this.#random = random
    this.#rate = rate
    this.#bornMs = scheduler.now
    const monotonic = () => 1000 + (scheduler.now - this.#bornMs - this.#sleptMs) * rate
    this.clock = {
      monotonic,
      now: () => Math.floor(epochMs + this.#skewMs + this.#bornMs + (scheduler.now - this.#bornMs) * rate),
      after: (delayMs, call) => this.#after(delayMs, call),
      sleep: (delayMs, signal) => this.#sleep(delayMs, signal),
    }
  }

  /** Delivers an external event to the process. */
  deliver(act: () => void): void {
    if (this.state === 'running') act()
    else if (this.state === 'paused') this.#late.rest.push(act)
  }

  /** Like `deliver`, but in a separate scheduler step. */
  deliverLater(act: () => void): void {
    this.#scheduler.at(this.#scheduler.now, () => this.deliver(act))
  }

  pause(): void {
    if (this.state !== 'running') return
    this.state = 'paused'
    this.#pausedAtMs = this.#scheduler.now
  }

  /** @param slept  the machine was asleep: its monotonic clock stood still meanwhile */
  resume(slept = false): void {
    if (this.state !== 'paused') return
    this.state = 'running'
    this.resumedAtMs = this.#scheduler.now
    if (slept) this.#sleptMs += this.#scheduler.now - this.#pausedAtMs
    const { timers, rest } = this.#late
    this.#late = { timers: [], rest: [] }
    for (const act of [...timers, ...rest]) this.deliverLater(act)
  }

  /** Kills the process, so that none of its callbacks run any more. */
  kill(): void {
    if (this.state === 'dead') return
    this.state = 'dead'
    this.#late = { timers: [], rest: [] }
    for (const listener of [...this.#deaths]) listener()
    this.#deaths.clear()
  }

  /** Calls `listener` when the process dies. Returns the function that removes the listener. */
  onDeath(listener: () => void): () => void {
    this.#deaths.add(listener)
    return () => this.#deaths.delete(listener)
  }

  /** Shifts the process's wall clock. */
  setClock(byMs: number): void {
    this.#skewMs += byMs
  }

  #after(delayMs: number, call: () => void): Timer {
    // A timer is never early, and mostly a little late.
    const dueMs = Math.max(0, delayMs) / this.#rate + this.#random.fraction()
    return this.#scheduler.after(dueMs, () => {
      if (this.state === 'running') call()
      else if (this.state === 'paused') this.#late.timers.push(call)
    })
  }

  #sleep(delayMs: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (signal?.aborted) return resolve()
      const done = () => {
        timer.cancel()
        signal?.removeEventListener('abort', done)
        resolve()
      }
      const timer = this.#after(delayMs, done)
      signal?.addEventListener('abort', done, { once: true })
    })
  }
}
