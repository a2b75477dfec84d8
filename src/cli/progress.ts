// Shows what a command is waiting for: one line on the terminal, which appears after the first second.
import { systemClock, type Timer } from '../base/clock.ts'
import { LiveLines } from './live-lines.ts'

const intervalMs = 1000

export class Progress {
  readonly #lines: LiveLines
  readonly #label: string
  readonly #startedAtMs = systemClock.monotonic()
  #step = ''
  #timer: Timer

  /** @param label  `Starting` for instance */
  constructor(terminal: NodeJS.WriteStream, label: string) {
    this.#lines = new LiveLines(terminal)
    this.#label = label
    this.#timer = systemClock.after(intervalMs, () => this.#show())
  }

  /**
   * @param line  a line from the node's startup report. Most describe a finished step rather than a wait, and
   *   are not shown.
   */
  step(line: string): void {
    const isWaiting = /^(Migrating|Rewriting|Waiting) /.test(line)
    this.#step = isWaiting ? `${line.charAt(0).toLowerCase()}${line.slice(1)}, ` : ''
  }

  /** @param text  how much is done, such as `5000 entities` */
  advance(text: string): void {
    this.#step = `${text}, `
  }

  /** Removes the line. */
  stop(): void {
    this.#timer.cancel()
    this.#lines.show([])
  }

  #show(): void {
    const seconds = Math.round((systemClock.monotonic() - this.#startedAtMs) / 1000)
    this.#lines.show([`${this.#label} … ${this.#step}${seconds} s`])
    this.#timer = systemClock.after(intervalMs, () => this.#show())
  }
}
