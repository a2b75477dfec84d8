// Stops a request from waiting when its client disconnects.
import { Refusal } from '../api/plugin.ts'

/**
 * No client receives this response. It is a `Refusal` so that the request ends without an error log line, and
 * so that no fail-open setting lets the request pass.
 */
export class ClientLeft extends Refusal {
  constructor() {
    super(503, 'The client has left')
  }
}

/**
 * Waits for `work`, which continues if the client leaves.
 * @throws {ClientLeft} once `signal` aborts
 */
export function whileClientWaits<T>(work: Promise<T>, signal: AbortSignal, onLeft?: () => void): Promise<T> {
  return new Promise((resolve, reject) => {
    const leave = () => {
      reject(new ClientLeft())
      onLeft?.()
    }
    work.then(resolve, reject).finally(() => signal.removeEventListener('abort', leave))
    if (signal.aborted) leave()
    else signal.addEventListener('abort', leave, { once: true })
  })
}

/** A call that several requests wait for. It is aborted when the last of their clients has left. */
export class SharedCall<T> {
  readonly #abortController = new AbortController()
  readonly result: Promise<T>
  #waiting = 0

  constructor(start: (signal: AbortSignal) => Promise<T>) {
    this.result = start(this.#abortController.signal)
  }

  /** True if the call has been aborted, so that a further request needs a new one. */
  get isAbandoned(): boolean {
    return this.#abortController.signal.aborted
  }

  /** @throws {ClientLeft} once `signal` aborts */
  join(signal: AbortSignal): Promise<T> {
    this.#waiting++
    return whileClientWaits(this.result, signal, () => {
      if (--this.#waiting === 0) this.#abortController.abort()
    })
  }
}
