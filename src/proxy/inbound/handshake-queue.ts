// Lets the TLS handshakes of a worker that is over its limit of connections run a few at a time. A handshake
// takes about 50 KB and a millisecond. Thousands at once would fill the memory, and be so slow that all of
// them are evicted before they end.
import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { putBack } from '../../base/node-internals/unread-bytes.ts'

/** Enough to keep a worker busy with clients that are 200 ms away. */
export const handshakesMax = 256

/** A client sends only its hello before the server answers. */
const helloBytesMax = 64 * 1024

export class HandshakeQueue {
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #waiting = new Set<Socket>()
  /** The waiting sockets whose client has sent something, oldest first, with the start of their handshake. */
  readonly #ready = new Map<Socket, () => void>()
  readonly #running = new Set<Socket>()

  /** @param timeoutMs  a socket that has waited this long is closed */
  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock
    this.#timeoutMs = timeoutMs
  }

  /**
   * Calls `start` when it is the socket's turn. A silent client gets no turn, so it delays no other client.
   */
  add(socket: Socket, start: () => void): void {
    let hello: Buffer = Buffer.alloc(0)
    const close = () => socket.destroy()
    const timer = this.#clock.after(this.#timeoutMs, close)
    const begin = () => {
      timer.cancel()
      socket.off('data', onData).off('end', close)
      putBack(socket, hello)
      start()
    }
    const onData = (chunk: Buffer) => {
      hello = Buffer.concat([hello, chunk])
      if (hello.length > helloBytesMax) return void close()
      this.#ready.set(socket, begin)
      this.#startNext()
    }
    this.#waiting.add(socket)
    // An error is followed by `close`.
    socket.on('error', () => {})
    socket.on('data', onData).on('end', close)
    socket.once('close', () => {
      timer.cancel()
      this.remove(socket)
    })
  }

  /** The handshake on this socket has ended. */
  remove(socket: Socket): void {
    this.#waiting.delete(socket)
    this.#ready.delete(socket)
    if (this.#running.delete(socket)) this.#startNext()
  }

  /** Closes the waiting connections, since the server would wait for them. */
  stop(): void {
    for (const socket of this.#waiting) socket.destroy()
  }

  #startNext(): void {
    for (const [socket, begin] of this.#ready) {
      if (this.#running.size >= handshakesMax) return
      this.#ready.delete(socket)
      if (socket.destroyed) continue
      this.#waiting.delete(socket)
      this.#running.add(socket)
      begin()
    }
  }
}
