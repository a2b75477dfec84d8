// Stops reading from a socket at once. `pause` lets a stream read on until its buffer is full, and has no
// effect on the sockets that node:http and node:tls read themselves.
import type { Socket } from 'node:net'

/** Undocumented members of a socket. */
interface SocketInternals {
  readonly _handle: { readonly reading?: boolean; readStop?(): void; readStart?(): void } | null
}

/** Leaves the stream's state alone, so its owner can still pause and resume it. */
export function suspendReads(socket: Socket): void {
  const handle = (socket as unknown as SocketInternals)._handle
  if (handle?.reading) handle.readStop?.()
}

/** Does nothing if the socket's owner has paused it meanwhile. */
export function continueReads(socket: Socket): void {
  const handle = (socket as unknown as SocketInternals)._handle
  if (handle?.reading) handle.readStart?.()
}
