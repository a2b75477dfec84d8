// A client's connection that is read into a buffer shared by all such connections. node:net supports this
// (`onread`) only for sockets that a program creates, not for those of a server, so a new socket takes over
// the handle. Otherwise each read allocates 64 KiB, returns most of it and passes through a stream, which is
// a third of the cost of a small request.
import { Socket, type SocketConstructorOpts } from 'node:net'

/** Undocumented members of a socket, unchanged for as long as node has had servers. */
interface SocketInternals {
  _handle: { useUserBuffer?: unknown } | null
  /** The server counts its connections by this. */
  _server: unknown
}

export class SharedBufferSocket extends Socket {
  /**
   * Called with a buffer that is valid during the call. Without a callback, the socket is read as a stream.
   */
  onRead: ((bytes: Buffer) => void) | undefined = undefined

  /**
   * Takes over the connection of `socket`, which can't be used afterwards. Unread bytes move to the new
   * socket's stream.
   * @returns  `socket` itself if this version of node doesn't allow it
   */
  static over(socket: Socket, memory: Buffer): Socket {
    const internals = socket as unknown as SocketInternals
    const { _handle: handle, _server: server } = internals
    if (typeof handle?.useUserBuffer !== 'function') return socket
    const unread: Buffer | null = socket.readableLength > 0 ? socket.read() : null
    const options = { handle, allowHalfOpen: true, onread: { buffer: memory, callback: onRead } }
    const own = new SharedBufferSocket(options as unknown as SocketConstructorOpts)
    const ownInternals = own as unknown as SocketInternals
    ownInternals._server = server
    internals._handle = null
    internals._server = null
    if (unread) own.unshift(unread)
    return own
  }

  /**
   * Discards everything that the client still sends. Copying it would cause a full garbage collection every
   * few megabytes.
   */
  dropInput(): void {
    this.onRead = () => {}
    // node:http reads from the handle directly, bypassing this socket, until the socket has a `data`
    // listener.
    this.on('data', () => {})
  }
}

/** Called on the socket. False pauses it until the stream is read. */
function onRead(this: SharedBufferSocket, bytes: number, memory: Uint8Array): boolean {
  const read = (memory as Buffer).subarray(0, bytes)
  if (!this.onRead) return this.push(Buffer.from(read))
  this.onRead(read)
  return true
}
