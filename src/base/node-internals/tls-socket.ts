// Reads and corrects internals of a server's TLS socket, for which node:tls has no documented API.
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'

/** Returns the TCP socket that carries a TLS socket. */
export function parentOf(socket: TLSSocket): Socket {
  return (socket as unknown as { readonly _parent: Socket })._parent
}

/** Replaces the server name that a socket reports after its handshake. */
export function setServerName(socket: TLSSocket, name: string | undefined): void {
  socket.servername = name ?? false
}
