// Ends the wait of a request when its client leaves.
import { Refusal } from '../api/plugin.ts'

/**
 * Reaches nobody. As a refusal it ends the request without a log line, and no setting for an outage lets the
 * request pass.
 */
export class ClientLeft extends Refusal {
  constructor() {
    super(503, 'The client has left')
  }
}

/**
 * Waits for `work`, which goes on if the client leaves.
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
  readonly #ending = new AbortController()
  readonly result: Promise<T>
  #waiting = 0

  constructor(start: (signal: AbortSignal) => Promise<T>) {
    this.result = start(this.#ending.signal)
  }

  /** True if the call has been aborted, so that a further request needs a new one. */
  get isAbandoned(): boolean {
    return this.#ending.signal.aborted
  }

  /** @throws {ClientLeft} once `signal` aborts */
  join(signal: AbortSignal): Promise<T> {
    this.#waiting++
    return whileClientWaits(this.result, signal, () => {
      if (--this.#waiting === 0) this.#ending.abort()
    })
  }
}
