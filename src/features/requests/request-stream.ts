// Streams the cluster's requests to one viewer. No round begins while the viewer has not yet read the
// previous one, so a slow viewer holds little memory. Each round renews the viewer's subscription (its
// "watch") on every node. If the viewer stalls, these expire, and the nodes stop collecting requests for it.

import {
  EventResponse,
  eventFields,
  type StreamClient,
  type StreamDeps,
} from '../../admin/server/event-response.ts'
import type { Clock } from '../../base/clock.ts'
import type { RequestFilter } from '../../reports/request-filter.ts'
import type { TailEvent } from '../../reports/request-record.ts'

export interface RequestSelection {
  readonly filter: RequestFilter
  /** The full name of one node. Undefined selects all nodes, including nodes that join later. */
  readonly node: string | undefined
}

export interface TailOptions extends RequestSelection {
  readonly onEvent: (event: TailEvent) => void
}

export interface RequestTail {
  /** Begins a round: queries the nodes for their requests, without waiting for the replies. */
  poll(): void
}

export interface RequestStreamOptions extends StreamClient {
  readonly openTail: (onEvent: TailOptions['onEvent']) => RequestTail
}

const roundMs = 500

export class RequestStream {
  readonly #response: EventResponse
  readonly #tail: RequestTail
  readonly #clock: Clock

  constructor(options: RequestStreamOptions, deps: StreamDeps) {
    this.#response = new EventResponse(options, deps)
    this.#tail = options.openTail(([name, data]) => this.#response.write(eventFields(name, data)))
    this.#clock = deps.clock
  }

  start(): void {
    const response = this.#response
    const sendHeartbeat = () => response.write([['', 'heartbeat']])
    if (!response.start(sendHeartbeat)) return
    // The response headers are only sent with the first bytes of the body.
    sendHeartbeat()
    this.#run().catch((error) => response.fail(error))
  }

  stop(): void {
    this.#response.stop()
  }

  async #run(): Promise<void> {
    const response = this.#response
    while (!response.hasEnded) {
      this.#tail.poll()
      await this.#clock.sleep(roundMs, response.signal)
      await response.waitForDrain()
    }
  }
}
