// Simulated time: runs scheduled events in order. Between two events all pending microtasks run to
// completion, so the code under test never sees time pass while it has work to do.
import { setFlagsFromString } from 'node:v8'
import { Queue, type ScheduledEvent } from './queue.ts'

/**
 * Runs all pending microtasks, and those that they queue. An iteration of the real event loop would do the
 * same at a hundred times the cost. V8 exposes this only through an intrinsic for its own tests.
 */
const drain = microtaskCheckpoint()

function microtaskCheckpoint(): () => void {
  // The flag stays: V8 drops the bytecode of unused functions, and compiles them again.
  setFlagsFromString('--allow-natives-syntax')
  return new Function('%PerformMicrotaskCheckpoint()') as () => void
}

/**
 * Calls `act` in a fresh macrotask, where a scheduler can run. Microtasks cannot be drained from within a
 * microtask.
 */
export function inTurn<T>(act: () => T): Promise<T> {
  return new Promise((resolve, reject) => {
    setImmediate(() => {
      // Thousands of errors are created, and their stacks are never read.
      const { stackTraceLimit } = Error
      Error.stackTraceLimit = 0
      try {
        resolve(act())
      } catch (error) {
        reject(error)
      } finally {
        Error.stackTraceLimit = stackTraceLimit
      }
    })
  })
}

export class Scheduler {
  /** In ms since the simulation began. */
  now = 0
  /** The number of events that have run so far. */
  turns = 0
  #isHalted = false
  readonly #queue = new Queue()

  at(time: number, act: () => void): ScheduledEvent {
    return this.#queue.add(Math.max(time, this.now), act)
  }

  after(delayMs: number, act: () => void): ScheduledEvent {
    return this.at(this.now + delayMs, act)
  }

  /** Lets `forMs` pass. Not from within a promise's continuation: see `inTurn`. */
  run(forMs: number): void {
    requireTurn()
    const until = this.now + forMs
    while (!this.#isHalted && this.#next(until)) drain()
    if (!this.#isHalted) this.now = until
  }

  /** Stops simulated time for good. */
  halt(): void {
    this.#isHalted = true
  }

  /**
   * Runs until `isDone`, which is checked every `stepMs`. Returns how long that took, or undefined if it
   * never held.
   */
  runUntil(isDone: () => boolean, limitMs: number, stepMs = 10): number | undefined {
    const from = this.now
    while (!isDone()) {
      if (this.#isHalted || this.now - from >= limitMs) return undefined
      this.run(stepMs)
    }
    return this.now - from
  }

  /** Runs only the next event, for callers that await the real event loop between events. */
  step(): void {
    this.#next(Number.POSITIVE_INFINITY)
  }

  #next(until: number): boolean {
    const due = this.#queue.takeBefore(until)
    if (!due) return false
    this.now = due.at
    this.turns++
    due.act()
    return true
  }
}

function requireTurn(): void {
  let ran = false
  queueMicrotask(() => {
    ran = true
  })
  drain()
  if (!ran) throw new Error('simulated time cannot pass within a microtask: see inTurn')
}
