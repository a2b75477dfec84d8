// Time as an interface. Only src/base reads the system's clock, so that a simulation can run hours of a
// cluster in a second.
import { hrtime } from 'node:process'

/** The longest delay of a timer, nearly 25 days. Node fires a timer with a longer delay at once. */
export const timerMsMax = 2 ** 31 - 1

export interface Timer {
  cancel(): void
}

export interface Clock {
  /** Milliseconds since 1970. May jump when the system's clock is set. */
  now(): number
  /**
   * Milliseconds from an arbitrary start, for durations and deadlines. Never goes back, may pause while the
   * machine sleeps, and is the same in all threads.
   */
  monotonic(): number
  /** Calls `call` once. The timer does not keep the process alive. */
  after(delayMs: number, call: () => void): Timer
  /** Resolves after `delayMs`, or as soon as `signal` aborts; never rejects. */
  sleep(delayMs: number, signal?: AbortSignal): Promise<void>
}

export const systemClock: Clock = {
  now: () => Date.now(),
  // performance.now() differs between threads, and hrtime.bigint() would have to be converted.
  monotonic() {
    const [seconds, nanoseconds] = hrtime()
    return seconds * 1e3 + nanoseconds / 1e6
  },
  after(delayMs, call) {
    const timeout = setTimeout(call, roundUpDelay(delayMs)).unref()
    // Without `ref`, Node keeps the emptied list of the timer, and wakes the thread when that list is due.
    return { cancel: () => clearTimeout(timeout.ref()) }
  },
  sleep(delayMs, signal) {
    return new Promise((resolve) => {
      if (signal?.aborted) return resolve()
      const done = () => {
        clearTimeout(timeout)
        signal?.removeEventListener('abort', done)
        resolve()
      }
      // Keeps the process alive, because its caller continues afterwards.
      const timeout = setTimeout(done, delayMs)
      signal?.addEventListener('abort', done, { once: true })
    })
  },
}

/** Returns the CPU time of this thread. Unlike a clock, it does not advance while other programs run. */
export function threadCpuMs(): number {
  const { user, system } = process.threadCpuUsage()
  return (user + system) / 1000
}

/**
 * Node truncates a timer's start time and delay to whole milliseconds, so the timer can fire 2 ms early. A
 * fractional delay is the time left until a deadline, where firing early would only set another timer, so it
 * is rounded up.
 */
function roundUpDelay(delayMs: number): number {
  return Number.isInteger(delayMs) ? delayMs : Math.ceil(delayMs) + 1
}

/**
 * A reading of both clocks. The monotonic one may pause while the machine sleeps, and the other may be set
 * back, so the larger age counts.
 */
export interface ClockReading {
  readonly monotonic: number
  readonly wall: number
}

export function readClocks(clock: Clock): ClockReading {
  return { monotonic: clock.monotonic(), wall: clock.now() }
}

export function ageMs(clock: Clock, { monotonic, wall }: ClockReading): number {
  return Math.max(clock.monotonic() - monotonic, clock.now() - wall)
}

export function addMs({ monotonic, wall }: ClockReading, ms: number): ClockReading {
  return { monotonic: monotonic + ms, wall: wall + ms }
}

/** Rejects with `error()` if `promise` has not settled after `limitMs`. The work continues. */
export async function withTimeout<T>(
  clock: Clock,
  limitMs: number,
  promise: Promise<T>,
  error: () => Error,
): Promise<T> {
  let timer: Timer | undefined
  const limit = new Promise<never>((_, reject) => {
    timer = clock.after(limitMs, () => reject(error()))
  })
  try {
    return await Promise.race([promise, limit])
  } finally {
    timer?.cancel()
  }
}

/** Resolves when `promise` does, or else after `limitMs`. The work continues. */
export async function waitAtMost(clock: Clock, limitMs: number, promise: Promise<unknown>): Promise<void> {
  const limit = Promise.withResolvers<void>()
  const timer = clock.after(limitMs, limit.resolve)
  await Promise.race([promise, limit.promise]).finally(() => timer.cancel())
}
