// Pauses nodes as a busy machine does, to expose tests that rely on fast responses. See
// docs/internals/testing.md.
import type { ChildProcess } from 'node:child_process'
import { systemClock, type Timer } from '../../../src/base/clock.ts'

const requestsPerPause = 3

export class NodePauses {
  readonly #pauseMs: number
  /** The nodes that may be paused, in round-robin order. */
  readonly #running = new Set<ChildProcess>()
  #pause: { readonly node: ChildProcess; readonly timer: Timer } | undefined
  #requests = 0

  /** @param pauseMs  0 turns the pauses off */
  constructor(pauseMs: number) {
    if (!(pauseMs >= 0)) throw new TypeError('TEST_PAUSE_MS: expected a number of milliseconds')
    this.#pauseMs = pauseMs
  }

  add(node: ChildProcess): void {
    this.#running.add(node)
    node.once('exit', () => this.#running.delete(node))
  }

  onAdminRequest(asked: ChildProcess | undefined): void {
    if (this.#pauseMs === 0 || this.#pause || ++this.#requests % requestsPerPause !== 0) return
    const node = [...this.#running].find((other) => other !== asked)
    if (!node) return
    this.#running.delete(node)
    this.#running.add(node)
    node.kill('SIGSTOP')
    this.#pause = { node, timer: systemClock.after(this.#pauseMs, () => this.#resume()) }
  }

  /** A node that the test itself has stopped is left alone until the test resumes it. */
  onSignal(node: ChildProcess | undefined, signal: NodeJS.Signals): void {
    if (!node || node.exitCode !== null || node.signalCode !== null) return
    if (this.#pause?.node === node) this.#resume()
    if (signal === 'SIGSTOP') this.#running.delete(node)
    if (signal === 'SIGCONT') this.#running.add(node)
  }

  #resume(): void {
    this.#pause?.timer.cancel()
    this.#pause?.node.kill('SIGCONT')
    this.#pause = undefined
  }
}
