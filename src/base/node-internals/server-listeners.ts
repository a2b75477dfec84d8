// The servers of node:http and node:tls do their work in listeners for their own events. Removing such a
// listener lets the caller decide when a connection is served.
import type { Server, Socket } from 'node:net'

/** Hands a connection to the listeners that were taken from a server. */
export type Accept = (socket: Socket) => void

/** Takes away the listener by which Node serves a connection. Other listeners stay. */
export function takeNodeListener(server: Server, event: 'connection' | 'secureConnection'): Accept {
  const [listener] = server.listeners(event) as [Accept]
  server.removeListener(event, listener)
  return listener.bind(server)
}

/** Takes away all current listeners for `connection`, including Node's. */
export function takeConnectionListeners(server: Server): Accept {
  const listeners = server.listeners('connection')
  server.removeAllListeners('connection')
  return (socket) => {
    for (const listener of listeners) listener.call(server, socket)
  }
}

/** Keeps a new server of node:https from responding to a failed handshake with 400 Bad Request. */
export function removeHandshakeErrorListener(server: Server): void {
  server.removeAllListeners('tlsClientError')
}
