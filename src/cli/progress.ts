// What a command waits for: one line on the terminal, from the second second on.
import { systemClock, type Timer } from '../base/clock.ts'
import { LiveLines } from './live-lines.ts'

const intervalMs = 1000

export class Progress {
  readonly #lines: LiveLines
  readonly #act: string
  readonly #startedAtMs = systemClock.monotonic()
  #step = ''
  #timer: Timer

  /** @param act  `Starting` for instance */
  constructor(terminal: NodeJS.WriteStream, act: string) {
    this.#lines = new LiveLines(terminal)
    this.#act = act
    this.#timer = systemClock.after(intervalMs, () => this.#show())
  }

  /** @param line  of the node's report. Most name what is done, not what is waited for. */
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
    this.#lines.show([`${this.#act} … ${this.#step}${seconds} s`])
    this.#timer = systemClock.after(intervalMs, () => this.#show())
  }
}
