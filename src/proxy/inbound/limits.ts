// Limits for clients of a worker.
import { windowBytesMaxDefault } from '../http/flow-window.ts'
import type { MinDataRate } from './data-rate-monitor.ts'

/** Limits for one request head (request line and headers). */
export interface HeadBounds {
  /**
   * For all header lines together. A higher value allows larger cookies, but each connection can use that
   * much memory.
   */
  readonly headBytesMax: number
  readonly fieldsMax: number
  readonly fieldLineBytesMax: number
  readonly requestLineBytesMax: number
}

export interface ClientLimits extends HeadBounds {
  /** From the first byte of a head, or from the start of the connection, to the end of the head. */
  readonly headMs: number
  /** The keep-alive timeout between two requests. */
  readonly idleMs: number
  readonly upload: MinDataRate
  readonly download: MinDataRate
  /** Open connections on all listeners of one worker. */
  readonly connectionsMax: number
  /** Concurrent requests on one HTTP/2 connection. */
  readonly streamsMax: number
  /** Bytes that the HTTP/2 uploads of a worker may send before the gateway reads them. */
  readonly windowBytesMax: number
}

/** The timeouts, rates, sizes and stream limit accept every client that nginx accepts with its defaults. */
export const defaultLimits: ClientLimits = {
  headBytesMax: 32 * 1024,
  fieldsMax: 256,
  fieldLineBytesMax: 16 * 1024,
  requestLineBytesMax: 8 * 1024,
  headMs: 60_000,
  idleMs: 75_000,
  upload: { graceMs: 60_000, bytesPerSecond: 0 },
  download: { graceMs: 60_000, bytesPerSecond: 0 },
  connectionsMax: 16_384,
  streamsMax: 128,
  windowBytesMax: windowBytesMaxDefault,
}

export const connectionsRemedy =
  'raise proxy.connections_max, and `ulimit -n` or the memory limit if they are low, or add workers or nodes'

/** Connections that can wait to be accepted. The system caps this at somaxconn, usually 4,096. */
export const backlog = 4096
