// The time, timers, and work that repeats.
import { signal } from '@preact/signals'

/** Advances each second, for texts such as "6 min ago". */
export const now = signal(Date.now())

export function followClock(): void {
  setInterval(() => {
    now.value = Date.now()
  }, 1000)
}

/** Returns a function that cancels the call. */
export function after(delayMs: number, call: () => void): () => void {
  const timer = setTimeout(call, delayMs)
  return () => clearTimeout(timer)
}

/** Runs one call of its work at a time, and none while the tab is hidden. */
export class Repeater {
  readonly #work: () => Promise<number | undefined>
  #cancel: (() => void) | undefined
  #isRunning = false
  #isRerunRequested = false
  #isStopped = false

  /** @param work  resolves with the ms until its next call, or undefined for none; never rejects */
  constructor(work: () => Promise<number | undefined>) {
    this.#work = work
  }

  /** Calls the work now, or once more after the call that is running. */
  readonly run = (): void => {
    this.#cancel?.()
    if (this.#isStopped) return
    if (document.hidden) document.addEventListener('visibilitychange', this.run, { once: true })
    else if (this.#isRunning) this.#isRerunRequested = true
    else void this.#runNow()
  }

  readonly stop = (): void => {
    this.#isStopped = true
    this.#cancel?.()
  }

  async #runNow(): Promise<void> {
    this.#isRunning = true
    this.#isRerunRequested = false
    const delayMs = await this.#work()
    this.#isRunning = false
    if (this.#isRerunRequested) this.run()
    else if (delayMs !== undefined) this.#cancel = after(delayMs, this.run)
  }
}
