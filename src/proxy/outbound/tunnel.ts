// An upstream's connection after a protocol switch: bytes pass unchanged in both directions.
import type { Socket } from 'node:net'
import { type PipeDeps, pipeSocket } from './socket-pipe.ts'

export class Tunnel {
  readonly #socket: Socket
  readonly #sentBefore: number
  /** Bytes in both directions at the last call of `hasMoved`. */
  #bytes = 0

  /** @param head  first bytes of the other protocol, received with the HTTP head */
  constructor(socket: Socket, head: Buffer) {
    this.#socket = socket
    this.#sentBefore = socket.bytesWritten
    // An error is followed by `close`.
    socket.on('error', () => {})
    if (head.length > 0) socket.unshift(head)
  }

  /** Bytes sent to the upstream. */
  get bytesSent(): number {
    return this.#socket.bytesWritten - this.#sentBefore
  }

  /**
   * Connects both sides. A client that has ended can still receive. When the upstream closes, the client is
   * closed once it has all data. When the client disconnects, its reply calls `close`.
   */
  join(client: Socket, deps: PipeDeps): void {
    pipeSocket(client, this.#socket, deps)
    pipeSocket(this.#socket, client, deps)
    this.#socket.once('close', () => {
      if (this.#socket.readableEnded && !client.writableFinished)
        client.once('finish', () => client.destroy())
      else client.destroy()
    })
  }

  /** Returns true if bytes passed since the last call. */
  hasMoved(): boolean {
    const before = this.#bytes
    this.#bytes = this.#socket.bytesRead + this.#socket.bytesWritten
    return this.#bytes !== before
  }

  close(): void {
    this.#socket.destroy()
  }
}
