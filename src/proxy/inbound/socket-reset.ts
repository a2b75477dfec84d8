// Closes a connection with a TCP reset.
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { parentOf } from './client-hello.ts'

/** Discards unsent data, too. After an orderly end, the peer would take a cut transfer for a whole one. */
export function resetSocket(socket: Socket): void {
  // libuv refuses to reset a socket whose end is under way, and node:net then never closes that socket.
  if (socket.destroyed || socket.writableEnded) socket.destroy()
  else (socket instanceof TLSSocket ? parentOf(socket) : socket).resetAndDestroy()
}
