// Inspects a body without reading it. `read` and `unshift` would start the stream, and node:http has no
// public sign of a body that it has cut short.
import type { Readable } from 'node:stream'

/** The stream must not have been read. */
export function bufferedChunks(stream: Readable): Iterable<Buffer> {
  return (stream as Readable & { readonly readableBuffer: Iterable<Buffer> }).readableBuffer
}

/** True if node:http drops the rest of the body, as after an early response. The stream still ends. */
export function isDumped(message: Readable): boolean {
  return (message as Readable & { readonly _dumped: boolean })._dumped
}
