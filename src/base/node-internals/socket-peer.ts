// Makes a connection report a different peer address than the kernel does. The peer is stored in the TCP
// handle, because a TLS socket and a SharedBufferSocket take that handle over from the first socket.
import { isIPv6, type Socket } from 'node:net'
import type { Address } from '../net/address.ts'

interface SocketInternals {
  readonly _handle: Handle | null
  /** The cached result of `getpeername`. */
  _peername: unknown
}

interface Handle {
  getpeername(result: object): number
  /** The handle of the TCP connection, if this one is for TLS. */
  readonly _parent?: Handle
}

export class ReplacedPeers {
  readonly #handles = new WeakSet<Handle>()

  /** @param socket  an open TCP socket */
  replace(socket: Socket, { host, port }: Address): void {
    const internals = socket as unknown as SocketInternals
    const handle = internals._handle as Handle
    handle.getpeername = (result) => {
      Object.assign(result, { address: host, port, family: isIPv6(host) ? 'IPv6' : 'IPv4' })
      return 0
    }
    internals._peername = null
    this.#handles.add(handle)
  }

  /** False if the socket reports its real peer, or is closed. */
  has(socket: object | undefined): boolean {
    const handle = (socket as SocketInternals | undefined)?._handle
    return handle ? this.#handles.has(handle._parent ?? handle) : false
  }
}
