// Closes a connection with a TCP reset.
import type { Socket } from 'node:net'
import { TLSSocket } from 'node:tls'
import { setResetOnClose } from '../node-internals/socket-buffers.ts'
import { parentOf } from '../node-internals/tls-socket.ts'

/**
 * Discards unsent data, too. After an orderly close (FIN), the peer would mistake a truncated transfer for a
 * complete one.
 */
export function resetSocket(socket: Socket): void {
  // libuv refuses to reset a socket during its shutdown, and node:net then never closes that socket.
  if (socket.destroyed || isShuttingDown(socket)) socket.destroy()
  else (socket instanceof TLSSocket ? parentOf(socket) : socket).resetAndDestroy()
}

/** Ends a transfer now. If all of its data has been written, the kernel can still deliver it. */
export function cutOff(socket: Socket): void {
  if (socket.writableFinished) socket.destroy()
  else resetSocket(socket)
}

/**
 * For a transfer whose end is marked only by the close of its connection. Until the socket has ended in
 * order, any close is a reset, also by a timeout, a shutdown or a crash. Without glibc, this has no effect.
 */
export function resetUnlessEnded(socket: Socket): void {
  setResetOnClose(socket, true)
  socket.prependOnceListener('finish', () => setResetOnClose(socket, false))
}

/** After `end`, node:net begins the shutdown only when the operating system has accepted all data. */
function isShuttingDown({ writableEnded, writableLength, writableFinished }: Socket): boolean {
  return writableEnded && writableLength === 0 && !writableFinished
}
