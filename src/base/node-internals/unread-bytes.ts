// Pushes bytes back into a socket, and leaves it as if nobody had read from it.
import type { Socket } from 'node:net'

/** A flowing stream would drop the bytes, and a paused one would not start for its next reader. */
export function putBack(socket: Socket, bytes: Buffer): void {
  Object.assign(socket, { readableFlowing: null })
  if (bytes.length > 0) socket.unshift(bytes)
}
