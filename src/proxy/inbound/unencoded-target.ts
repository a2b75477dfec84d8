// Request targets with bytes beyond ASCII, as `curl -G -d q=café` sends them. HTTP forbids them, but nginx
// and HAProxy let them pass. They are percent-encoded on arrival, so that routes, plugins and the upstream
// all read the same target.
import { codeOf } from '../../base/errors.ts'

/** Members that node:http adds to an error of its parser. */
export interface ParserError extends Error {
  /** The chunk that contains the error. */
  readonly rawPacket: Buffer
  readonly bytesParsed: number
}

/** @param text  a latin1 string, with one character per byte */
export function encodeHighBytes(text: string): string {
  // Hardly any target has such bytes, and a test is much cheaper than a replacement.
  if (!/[\x80-\xff]/.test(text)) return text
  return text.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`)
}

/**
 * True if node:http has stopped at a non-ASCII byte in the target. Its parser has no mode that accepts them.
 */
export function isUnencodedTarget(error: Error): boolean {
  const { rawPacket, bytesParsed } = error as ParserError
  return codeOf(error) === 'HPE_INVALID_URL' && (rawPacket[bytesParsed] ?? 0) > 0x7f
}

/** Returns the bytes with their first line encoded, or undefined unless that is a complete request line. */
export function withEncodedTarget(bytes: Buffer): Buffer | undefined {
  const line = bytes.toString('latin1', 0, bytes.indexOf('\n', '\r\n'.length) + 1)
  if (!requestLine.test(line)) return undefined
  return Buffer.concat([Buffer.from(encodeHighBytes(line)), bytes.subarray(line.length)])
}

/** Some clients send an empty line after a body (RFC 9112, 2.2). */
const requestLine = /^(?:\r\n)?[A-Z-]+ [!-~\x80-\xff]+ HTTP\/1\.[01]\r\n$/
