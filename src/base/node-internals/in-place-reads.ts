// Reads an open socket without a new buffer for each read. node:net supports this (`onread`) only when a
// socket is created, and not for the TLS sockets of a server.
import type { Socket } from 'node:net'

interface SocketInternals extends Record<symbol, unknown> {
  readonly _handle: { useUserBuffer?(buffer: Buffer): void } | null
}

/**
 * Passes further reads to `onRead`. The socket still emits `data` for bytes that its stream has buffered, and
 * for all bytes if this version of Node lacks the private API.
 * @param sharedBuffer  is not used if the socket has one already
 * @param onRead        gets bytes that the next read into that buffer overwrites
 */
export function readInPlace(socket: Socket, sharedBuffer: Buffer, onRead: (bytes: Buffer) => void): void {
  const internals = socket as unknown as SocketInternals
  const keys = Object.getOwnPropertySymbols(socket)
  const bufferKey = keys.find(({ description }) => description === 'kBuffer')
  const callbackKey = keys.find(({ description }) => description === 'kBufferCb')
  if (!bufferKey || !callbackKey || !internals._handle?.useUserBuffer) return
  internals[callbackKey] = (length: number, buffer: Buffer): boolean => {
    const bytes = buffer.subarray(0, length)
    // These bytes must not overtake the buffered ones.
    if (socket.readableLength > 0) return socket.push(Buffer.from(bytes))
    onRead(bytes)
    return true
  }
  if (internals[bufferKey]) return
  internals[bufferKey] = sharedBuffer
  internals._handle.useUserBuffer(sharedBuffer)
}
