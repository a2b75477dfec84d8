// The constants of HTTP/2's framing layer (RFC 9113, 3.4, 4, 6 and 7).

/** A client's first bytes. */
export const clientPreface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n')

/** Length (3 bytes), type, flags and stream id (4 bytes). */
export const frameHeaderBytes = 9

/** The default limit, which every peer accepts. Troop neither sends nor allows larger frames. */
export const payloadBytesMax = 16_384

/** The size of all flow-control windows at the start of a connection. */
export const defaultWindowBytes = 65_535
export const windowBytesMax = 2 ** 31 - 1
export const streamIdMax = 2 ** 31 - 1

export const frameTypes = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goaway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const

export const frameFlags = { ack: 1, endStream: 1, endHeaders: 4, padded: 8, priority: 32 } as const

export const settingIds = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const

export type Setting = readonly [id: number, value: number]

/** An id of 2 bytes and a value of 4. */
export const settingBytes = 6

export const errorCodes = {
  noError: 0,
  protocol: 1,
  internal: 2,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  cancel: 8,
  compression: 9,
  enhanceYourCalm: 11,
} as const
