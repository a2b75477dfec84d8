// A readable trace of a simulation run, and its hash. Two runs of one plan produce the same trace.
import type { Scheduler } from './scheduler.ts'

/** How much of the trace is kept. Formatting takes time, and the trace of most seeds is never read. */
export type TraceLevel = 'nothing' | 'hash' | 'lines'

export class Trace {
  readonly lines: string[] = []
  readonly #scheduler: Scheduler
  readonly #kept: TraceLevel
  #one = 0x811c9dc5
  #two = 0x9e3779b9

  constructor(scheduler: Scheduler, kept: TraceLevel) {
    this.#scheduler = scheduler
    this.#kept = kept
  }

  say(who: string, what: string, fields?: object): void {
    if (this.#kept === 'nothing') return
    const at = this.#scheduler.now.toFixed(3).padStart(10)
    const line = `${at}  ${who.padEnd(9)} ${what}${fields ? ` ${JSON.stringify(fields)}` : ''}`
    for (let i = 0; i < line.length; i++) {
      const code = line.charCodeAt(i)
      this.#one = Math.imul(this.#one ^ code, 0x01000193)
      this.#two = Math.imul(this.#two ^ code, 0x85ebca6b)
    }
    if (this.#kept === 'lines') this.lines.push(line)
  }

  /** The hash of all lines, whether or not they are kept, except at the level `nothing`. */
  get hash(): string {
    return [this.#one, this.#two].map((lane) => (lane >>> 0).toString(16).padStart(8, '0')).join('')
  }
}
