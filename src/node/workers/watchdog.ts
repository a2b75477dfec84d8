// Detects workers that block in an endless loop or system call. If the whole process was stopped or lacks CPU
// time, no worker is to blame; cluster/delivery/heartbeat.ts describes what a node does after a pause.
import type { Clock, Timer } from '../../base/clock.ts'
import type { ThreadTimes } from '../../base/os/process.ts'

export interface ThreadSample {
  /**
   * A heartbeat counter. It is incremented ten times per stall limit while the event loop runs, and with each
   * request, since one iteration of a busy loop can take seconds.
   */
  readonly beats: number
  /** Undefined if the system does not provide them. */
  readonly times: ThreadTimes | undefined
}

/** Measures how long a thread has blocked, without time for which it is not to blame. */
export class StallTimer {
  /**
   * Longer gaps between samples are capped at this: the watchdog's thread was delayed, and the watched thread
   * may have been too.
   */
  readonly #gapMaxMs: number
  #sample: ThreadSample | undefined
  #at = 0
  #ms = 0
  #ranMs = 0

  constructor(gapMaxMs: number) {
    this.#gapMaxMs = gapMaxMs
  }

  /** CPU time during the stall; the thread waited for the rest. */
  get ranMs(): number {
    return this.#ranMs
  }

  /** Returns the length of the stall at the last update; 0 if the thread has continued since. */
  lengthMs({ beats }: ThreadSample): number {
    return beats === this.#sample?.beats ? this.#ms : 0
  }

  /** Returns the length of the current stall in ms. */
  update(sample: ThreadSample, now: number): number {
    const [before, gapMs] = [this.#sample, now - this.#at]
    this.#sample = sample
    this.#at = now
    if (!before || before.beats !== sample.beats) {
      this.#ms = this.#ranMs = 0
      return 0
    }
    const since = (time: keyof ThreadTimes) => (sample.times?.[time] ?? 0) - (before.times?.[time] ?? 0)
    this.#ms += Math.max(0, Math.min(gapMs, this.#gapMaxMs) - since('queuedMs'))
    this.#ranMs += since('ranMs')
    return this.#ms
  }
}

export interface WatchedThread {
  sample(): ThreadSample
}

export interface Stall {
  readonly ms: number
  /** True if the thread used the CPU for most of the time; undefined if unknown. */
  readonly ran: boolean | undefined
}

export interface WatchdogOptions<Thread extends WatchedThread> {
  readonly clock: Clock
  readonly threads: () => readonly Thread[]
  /** Maximum length of a stall; 0 for no limit. */
  readonly limitMs: number
  /** Called once per stall. */
  readonly onStuck: (thread: Thread, stall: Stall) => void
}

/** Sampling interval as a fraction of the limit. */
const intervalFraction = 0.1
const intervalMs = { least: 100, most: 1000 }

export class Watchdog<Thread extends WatchedThread> {
  readonly #options: WatchdogOptions<Thread>
  readonly #reported = new WeakSet<Thread>()
  #limitMs: number
  #timers = new WeakMap<Thread, StallTimer>()
  #timer: Timer | undefined

  constructor(options: WatchdogOptions<Thread>) {
    this.#options = options
    this.#limitMs = options.limitMs
  }

  start(): void {
    if (this.#limitMs === 0) return
    const everyMs = Math.min(intervalMs.most, Math.max(intervalMs.least, this.#limitMs * intervalFraction))
    this.#timer = this.#options.clock.after(everyMs, () => {
      for (const thread of this.#options.threads()) this.#check(thread, 2 * everyMs)
      this.start()
    })
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** True if the thread has blocked for half of the limit, and still does. */
  suspects(thread: Thread): boolean {
    const ms = this.#timers.get(thread)?.lengthMs(thread.sample()) ?? 0
    return ms > 0 && ms >= this.#limitMs / 2
  }

  setLimit(limitMs: number): void {
    if (limitMs === this.#limitMs) return
    this.stop()
    this.#limitMs = limitMs
    this.#timers = new WeakMap()
    this.start()
  }

  #check(thread: Thread, gapMaxMs: number): void {
    const timer = this.#timers.get(thread) ?? new StallTimer(gapMaxMs)
    this.#timers.set(thread, timer)
    const sample = thread.sample()
    const ms = timer.update(sample, this.#options.clock.monotonic())
    if (ms < this.#limitMs) this.#reported.delete(thread)
    else if (!this.#reported.has(thread)) {
      this.#reported.add(thread)
      const ran = sample.times && timer.ranMs > ms / 2
      this.#options.onStuck(thread, { ms, ran })
    }
  }
}
