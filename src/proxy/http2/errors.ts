// The two kinds of error in HTTP/2 (RFC 9113, 5.4).
import { errorCodes } from './frames.ts'

/** A name, or a number that a peer has sent. */
type ErrorCode = keyof typeof errorCodes | number

/** Ends the connection. It is thrown while input is read, and `Session.receive` catches it. */
export class ConnectionError extends Error {
  /** For GOAWAY. */
  readonly errorCode: number

  constructor(code: ErrorCode, message: string) {
    super(message)
    this.errorCode = numberOf(code)
  }
}

/**
 * Ends one stream. It is returned and not thrown, since a peer can cause many, and each stack trace takes
 * time.
 */
export class StreamError {
  /** For RST_STREAM. */
  readonly errorCode: number
  readonly message: string

  constructor(code: ErrorCode, message: string) {
    this.errorCode = numberOf(code)
    this.message = message
  }
}

/** The peer has ended the stream with RST_STREAM. */
export class PeerReset extends StreamError {
  constructor(errorCode: number) {
    super(errorCode, `the request was reset with code ${errorCode}`)
  }
}

function numberOf(code: ErrorCode): number {
  return typeof code === 'number' ? code : errorCodes[code]
}
