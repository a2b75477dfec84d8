// Reads responses after their requests have ended, for plugins that need the result (api/late-reader.ts). No
// client waits for this work, so it ends at a shutdown, and when memory or file descriptors run low.

import type { Clock, Timer } from '../../base/clock.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'
import type { LateReader } from '../../plugins/api/late-reader.ts'
import type { Headers } from '../http/headers.ts'
import type { Exchange, Outbound, OutboundRequest } from './outbound.ts'
import type { ConnectionUser, UpstreamConnection } from './upstream-connection.ts'

/** The SDKs of OpenAI and Anthropic wait this long for a response by default. */
const readMsMax = 10 * 60_000

/**
 * The maximum number of late responses for each worker. An AI provider that hangs must leave most of its
 * pool's connections to new requests.
 */
const openMax = 1000

/** The pause between two polls doubles from the first value to the second. */
const pollMs = { first: 500, max: 30_000 }

/**
 * A provider's background job, which is polled for its result, can run for hours. This limit only stops
 * polling a job that is stuck.
 */
const pollingMsMax = 24 * 3600_000

/** A job times out if no poll succeeds for this long, which allows for two failures in a row. */
const pollSuccessTimeoutMs = 4 * pollMs.max

/** The part of a response that has yet to arrive. */
interface RemainingResponse {
  readonly connection: UpstreamConnection
  /** The attempt's read timeout, and the part of it that has passed. */
  readonly readMs: number
  readonly waitedMs: number
}

interface LateResponsesDeps {
  readonly outbound: Pick<Outbound, 'send'>
  readonly clock: Clock
  readonly memory: Memory
}

export class LateResponses {
  readonly #deps: LateResponsesDeps
  readonly #open = new Set<LateResponse>()

  constructor(deps: LateResponsesDeps) {
    this.#deps = deps
  }

  /** @param rest  undefined if the response is complete */
  adopt(request: OutboundRequest, reader: LateReader, rest?: RemainingResponse): void {
    const late = new LateResponse(this.#deps, request, reader, this.#open)
    late.start(rest)
    if (this.#open.size > openMax || this.#deps.memory.pressure >= Pressure.moderate) late.close()
  }

  closeAll(): void {
    for (const late of this.#open) late.close()
  }
}

class LateResponse {
  readonly #deps: LateResponsesDeps
  readonly #reader: LateReader
  readonly #open: Set<LateResponse>
  /** Only these parts are kept, so that the request and its body can be garbage collected. */
  readonly #request: Pick<OutboundRequest, 'upstream' | 'target' | 'headers' | 'tlsHost'>
  readonly #stopWatchingMemory: () => void
  #deadline: Timer
  #timeout: Timer | undefined
  #connection: UpstreamConnection | undefined
  #poll: Exchange | undefined
  #pollTimer: Timer | undefined
  #pauseMs = pollMs.first

  constructor(
    deps: LateResponsesDeps,
    request: OutboundRequest,
    reader: LateReader,
    open: Set<LateResponse>,
  ) {
    const { upstream, target, headers, tlsHost } = request
    this.#deps = deps
    this.#reader = reader
    this.#open = open.add(this)
    this.#request = { upstream, target, headers, tlsHost }
    this.#deadline = deps.clock.after(readMsMax, () => this.close())
    this.#stopWatchingMemory = deps.memory.onPressure(() => this.close())
  }

  start(rest: RemainingResponse | undefined): void {
    if (rest) {
      this.#connection = rest.connection
      this.#timeOutAfter(Math.max(0, rest.readMs - rest.waitedMs))
      rest.connection.handOver(this.#connectionUser(rest.readMs))
    }
    if (!rest || !this.#reader.needsRest) this.#pollOrClose()
  }

  #timeOutAfter(ms: number): void {
    this.#timeout?.cancel()
    this.#timeout = this.#deps.clock.after(ms, () => this.#reader.onTimeout())
  }

  #connectionUser(readMs: number): ConnectionUser {
    const reader = this.#reader
    const ignore = () => {}
    const onProgress = () => this.#timeOutAfter(readMs)
    const stop = () => this.#pollOrClose()
    return {
      onHead(status, _reason, headers) {
        onProgress()
        reader.onHead(status, headers)
      },
      onData(bytes, from, to) {
        onProgress()
        reader.onData(bytes.subarray(from, to))
        if (!reader.needsRest) stop()
      },
      onEnd(trailers) {
        reader.onEnd(trailers)
        stop()
      },
      onUpgrade: stop,
      onMalformed: stop,
      onClose: stop,
      onInformational: onProgress,
      onConnect: ignore,
      onDrain: ignore,
      onWriteError: ignore,
      checkTimeouts: ignore,
    }
  }

  #pollOrClose(): void {
    this.#connection?.destroy()
    this.#connection = undefined
    const id = this.#reader.pendingId
    if (id === undefined || !this.#open.has(this)) {
      this.close()
      return
    }
    const { clock } = this.#deps
    if (!this.#pollTimer) {
      this.#deadline.cancel()
      this.#deadline = clock.after(pollingMsMax, () => this.close())
      this.#timeOutAfter(pollSuccessTimeoutMs)
    }
    this.#pollTimer?.cancel()
    this.#pollTimer = clock.after(this.#pauseMs, () => this.#sendPoll(id))
    this.#pauseMs = Math.min(2 * this.#pauseMs, pollMs.max)
  }

  #sendPoll(id: string): void {
    const reader = this.#reader
    let status = 0
    this.#poll = this.#deps.outbound.send(this.#pollRequest(id), {
      onHead(received: number, _reason: string | undefined, headers: Headers) {
        status = received
        if (status === 200) reader.onHead(status, headers)
      },
      onData(chunk) {
        if (status === 200) reader.onData(chunk)
        return true
      },
      onEnd: (trailers) => {
        if (status === 200) {
          reader.onEnd(trailers)
          this.#timeOutAfter(pollSuccessTimeoutMs)
        }
        if (status === 200 || status === 429 || status >= 500) this.#pollOrClose()
        else this.close()
      },
      onFailure: () => this.#pollOrClose(),
      onUpgrade: () => undefined,
      onInformational() {},
      onRetry() {},
    })
  }

  #pollRequest(id: string): OutboundRequest {
    const headers = this.#request.headers.copy()
    for (const name of ['content-length', 'content-type', 'idempotency-key']) headers.remove(name)
    const target = this.#request.target.replace(/\/?(?=\?|$)/, `/${encodeURIComponent(id)}`)
    return { ...this.#request, method: 'GET', target, headers, body: null, trailers: () => [], upgrade: null }
  }

  close(): void {
    if (!this.#open.delete(this)) return
    this.#deadline.cancel()
    this.#timeout?.cancel()
    this.#pollTimer?.cancel()
    this.#stopWatchingMemory()
    this.#connection?.destroy()
    this.#poll?.abort()
    this.#reader.onClose()
  }
}
