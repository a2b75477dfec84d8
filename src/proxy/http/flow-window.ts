// Flow control of HTTP/2 (RFC 9113, 5.2): the bytes that a peer may send on a stream before they are passed
// on.
//
// A window allows one windowful per round trip, and is the memory that a stream can take while the other side
// reads nothing. So a stream gets a large window while a worker has few streams, and a smaller one the more
// there are.

/**
 * A stream gets at most this part of the limit for all streams: by default 2 MiB, which is 40 MB/s at a
 * round-trip time of 50 ms.
 */
const streamPart = 1 / 64

/** The window of HTTP/2 before SETTINGS change it. */
const streamBytesMin = 65_535

/**
 * The default limit for all streams of a worker in one direction, unless `streamBytesMin` for each takes
 * more.
 */
export const windowBytesMaxDefault = 128 * 1024 * 1024

/** Returns a window that suits twice as many streams, so that few changes are needed. */
export function streamWindow(streams: number, workerBytesMax = windowBytesMaxDefault): number {
  return share(2 * streams, workerBytesMax)
}

/** @param streams  open streams of the worker in this direction */
function share(streams: number, workerBytesMax: number): number {
  const part = Math.min(streamPart, 1 / Math.max(1, streams))
  return Math.max(streamBytesMin, Math.floor(workerBytesMax * part))
}

export interface WindowedSession {
  readonly windowBytes: number
  readonly isAcknowledged: boolean
  announceWindow(bytes: number): void
}

/**
 * Called when a stream begins, and by every periodic sweep of the connections, since streams of other
 * connections count too.
 */
export function adjustWindow(
  session: WindowedSession,
  streams: number,
  workerBytesMax = windowBytesMaxDefault,
): void {
  const { windowBytes } = session
  const isFair =
    windowBytes <= share(streams, workerBytesMax) && windowBytes >= share(4 * streams, workerBytesMax)
  if (!isFair && session.isAcknowledged) session.announceWindow(streamWindow(streams, workerBytesMax))
}
