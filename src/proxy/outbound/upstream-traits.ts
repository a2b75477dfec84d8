// Properties of an upstream, learned from its responses and connections.

/** Shorter than the idle timeouts of common servers, which are 1 s or longer. */
const safeIdleMsDefault = 500
/** Maximum delay of a request and of the upstream's timer together. */
const marginMsMax = 1000

export class UpstreamTraits {
  /**
   * True if the last successful response was HTTP/1.0; undefined before the first. Errors don't count: a
   * proxy in between can send them.
   */
  isHttp10: boolean | undefined
  #safeIdleMs = safeIdleMsDefault

  /** Idle time after which the upstream still accepts a request on a connection. */
  get safeIdleMs(): number {
    return this.#safeIdleMs
  }

  /** A connection is still open after `ms` without requests. */
  onKeptIdle(ms: number): void {
    this.#safeIdleMs = Math.max(this.#safeIdleMs, withMargin(ms))
  }

  /** The upstream closed a connection after `ms` without requests. */
  onClosedIdle(ms: number): void {
    this.#safeIdleMs = Math.min(this.#safeIdleMs, withMargin(ms))
  }
}

function withMargin(ms: number): number {
  return ms - Math.min(marginMsMax, ms / 2)
}
