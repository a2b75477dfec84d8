// Passes the response of a cloud function to a request in the way that a service's response arrives.
import type { FunctionResponse } from '../../plugins/api/substitute.ts'
import { Headers } from '../http/headers.ts'
import { isBodilessStatus } from '../http/response-encoding.ts'
import type { Exchange, ResponseReceiver } from '../outbound/outbound.ts'

export class FunctionExchange implements Exchange {
  /** Empty, since a function call is not attributed to any upstream target. */
  readonly attempts = []
  readonly bodyBytes = 0
  #isAborted = false

  /** Never rejects. The call itself ends with the request's `abortSignal`. */
  async relay(
    call: Promise<FunctionResponse>,
    receiver: ResponseReceiver,
    onError: (error: unknown) => void,
  ): Promise<void> {
    try {
      const { status, headers, body } = await call
      const head = Headers.from(headers)
      if (!isBodilessStatus(status)) head.set('Content-Length', String(body.length))
      if (!this.#isAborted) receiver.onHead(status, undefined, head)
      if (!this.#isAborted && body.length > 0) receiver.onData(body)
      if (!this.#isAborted) receiver.onEnd([])
    } catch (error) {
      if (!this.#isAborted) onError(error)
    }
  }

  /** The body is a single chunk, so there is nothing to pause. */
  resume(): void {}

  abort(): void {
    this.#isAborted = true
  }
}
