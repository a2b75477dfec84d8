// The timeouts for upstream connections, and the interval of the "sweep" that checks them.

export interface Timeouts {
  /** The maximum wait for a free pooled connection, or for the handshakes of a new connection. */
  readonly connectMs: number
  /** Between two successful writes of the request. */
  readonly sendMs: number
  /**
   * Between the end of the request and the response, and between two reads of the response. After a protocol
   * switch, between two reads or writes.
   */
  readonly readMs: number
}

/** The documented defaults, which are the same as Kong's. */
export const defaultTimeouts: Timeouts = { connectMs: 60_000, sendMs: 60_000, readMs: 60_000 }

export const sweepMsMax = 1000

/** Returns the sweep interval, a quarter of the shortest timeout: timeouts are late by that much at most. */
export function sweepMs({ connectMs, sendMs, readMs }: Timeouts): number {
  return Math.min(sweepMsMax, Math.max(5, Math.min(connectMs, sendMs, readMs) / 4))
}
