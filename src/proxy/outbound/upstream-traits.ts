// Properties of an upstream, inferred from its responses and connections.

/** Shorter than the idle timeouts of common servers, which are 1 s or longer. */
const safeIdleMsDefault = 500
/**
 * The largest safety margin. It covers the request's transit time plus the inaccuracy of the upstream's idle
 * timer.
 */
const marginMsMax = 1000

export class UpstreamTraits {
  /**
   * True if the last successful response was HTTP/1.0; undefined before the first. Errors don't count: a
   * proxy in between can send them.
   */
  isHttp10: boolean | undefined
  #safeIdleMs = safeIdleMsDefault

  /** The longest idle time after which the upstream still accepts a request on a connection. */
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
