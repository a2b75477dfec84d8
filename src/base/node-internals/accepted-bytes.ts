// Measures the progress of a write to a client. A socket reports only completed writes, and a slow client
// needs minutes for a large one.
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { unsentBytes } from './socket-buffers.ts'
import { parentOf } from './tls-socket.ts'

/** Undocumented members of a socket. node:net's own timeouts rely on them. */
interface SocketInternals {
  readonly _handle: { readonly bytesWritten?: number; readonly writeQueueSize?: number } | null
}

/** Returns the bytes that the system has accepted for the client so far. */
export function acceptedBytes(socket: Socket): number {
  const plain = socket instanceof TLSSocket ? parentOf(socket) : socket
  const { bytesWritten = socket.bytesWritten, writeQueueSize = socket.writableLength } =
    (plain as unknown as SocketInternals)._handle ?? {}
  return bytesWritten - writeQueueSize
}

/**
 * Returns the bytes that the client has acknowledged. `acceptedBytes` grows only once a large part of the
 * send buffer is free, which can take a slow client minutes. This costs a system call.
 */
export function deliveredBytes(socket: Socket): number {
  return acceptedBytes(socket) - unsentBytes(socket)
}

/** Returns the bytes that a piped socket has moved in both directions, or undefined if no data waits. */
export function tunnelledBytes(socket: Socket): number | undefined {
  const isWaiting = socket.writableLength > 0 || socket.isPaused()
  return isWaiting ? deliveredBytes(socket) + socket.bytesRead : undefined
}
