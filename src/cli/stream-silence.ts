// Detects missing heartbeats on an Admin API stream. Without this, a frozen node or a lost
// connection looks like a gateway without requests.
import type { Clock, Timer } from '../base/clock.ts'
import { heartbeatMs } from '../base/http/server-events.ts'

/** Heartbeats are counted, and not the time, since the command itself can be suspended for long. */
const missedMax = 3

export class StreamSilence {
  /** The bytes of the stream must pass through here. */
  readonly listener = new TransformStream({
    transform: (chunk, output) => {
      this.#missed = 0
      output.enqueue(chunk)
    },
  })
  #missed = 0
  #timer: Timer | undefined

  constructor(clock: Clock, onTooLong: () => void) {
    const wait = () => {
      this.#timer = clock.after(heartbeatMs, () => {
        this.#missed++
        if (this.isTooLong) onTooLong()
        else wait()
      })
    }
    wait()
  }

  get isTooLong(): boolean {
    return this.#missed >= missedMax
  }

  stop(): void {
    this.#timer?.cancel()
  }
}
