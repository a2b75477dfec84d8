// Flow control of HTTP/2 (RFC 9113, 5.2): the bytes that a peer may send on a stream before they are passed on.
//
// A window allows one windowful per round trip, and is the memory that a stream can take while the other side reads
// nothing. So a stream gets a large window while a worker has few streams, and a smaller one the more there are.
import type { Http2Session } from 'node:http2'

/** 40 MB/s at a round-trip time of 50 ms. */
const streamBytesMax = 2 * 1024 * 1024

/** The window of HTTP/2 before SETTINGS change it. */
const streamBytesMin = 65_535

/** Bound for all streams of a worker in one direction, unless `streamBytesMin` for each takes more. */
const workerBytesMax = 128 * 1024 * 1024

/**
 * This costs no memory: node:http2 returns this window when data arrives, and the stream windows bound what is
 * buffered.
 */
const connectionBytes = 16 * 1024 * 1024

/** Returns a window that suits twice as many streams, so that few changes are needed. */
export function streamWindow(streams: number): number {
  return share(2 * streams)
}

/** @param streams  open streams of the worker in this direction */
function share(streams: number): number {
  const bytes = Math.floor(workerBytesMax / Math.max(1, streams))
  return Math.min(streamBytesMax, Math.max(streamBytesMin, bytes))
}

/** Windows that one connection grants its peer. */
export class FlowWindow {
  readonly #session: Http2Session
  #streamBytes: number

  /** @param streamBytes  `initialWindowSize` of the session's first settings */
  constructor(session: Http2Session, streamBytes: number) {
    this.#session = session
    this.#streamBytes = streamBytes
    // It can end before node:http2 reports that it is connected.
    if (!session.destroyed) session.setLocalWindowSize(connectionBytes)
  }

  /** Called when a stream begins, and by every sweep, since streams of other connections count too. */
  adjust(streams: number): void {
    const isFair = this.#streamBytes <= share(streams) && this.#streamBytes >= share(4 * streams)
    if (isFair || this.#session.pendingSettingsAck || this.#session.destroyed) return
    this.#streamBytes = streamWindow(streams)
    this.#session.settings({ initialWindowSize: this.#streamBytes })
  }
}
