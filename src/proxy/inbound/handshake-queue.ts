// Lets the TLS handshakes of a worker that is short of connections or memory run a few at a time. A handshake
// takes about 50 KB and a millisecond. Thousands at once would fill the memory, and be so slow that all of
// them are evicted before they end.

import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { putBack } from '../../base/node-internals/unread-bytes.ts'
import { ConnectionPacer } from '../../base/threads/connection-pacer.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'

/** Enough to keep a worker busy with clients that are 200 ms away. */
export const handshakesMax = 256

/**
 * Four seconds, in which even a client that opens hundreds of connections begins its first request on each.
 */
const newIntervals = 16

/** A client sends only its hello before the server answers. */
const helloBytesMax = 64 * 1024

export class HandshakeQueue {
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #memory: Memory
  readonly #pacer: ConnectionPacer
  readonly #waiting = new Set<Socket>()
  /** The waiting sockets whose client has sent something, oldest first, with the start of their handshake. */
  readonly #ready = new Map<Socket, () => void>()
  readonly #running = new Set<Socket>()

  /** @param timeoutMs  a socket that has waited this long is closed */
  constructor(clock: Clock, timeoutMs: number, memory: Memory) {
    this.#memory = memory
    this.#pacer = new ConnectionPacer({
      memory,
      clock,
      intervals: newIntervals,
      onCapacity: () => this.#startNext(),
    })
    this.#clock = clock
    this.#timeoutMs = timeoutMs
  }

  /**
   * Calls `start` when it is the socket's turn.
   * @param isCrowded  true if the worker has too many connections
   */
  add(socket: Socket, isCrowded: boolean, start: () => void): void {
    socket.once('close', () => {
      this.#pacer.remove(socket)
      this.remove(socket)
    })
    if (isCrowded || !this.#pacer.hasCapacity) this.#enqueue(socket, start)
    else {
      this.#pacer.add(socket)
      start()
    }
  }

  /** A silent client gets no turn, so it delays no other client. */
  #enqueue(socket: Socket, start: () => void): void {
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
    socket.once('close', () => timer.cancel())
  }

  /** The handshake on this socket has ended. */
  remove(socket: Socket): void {
    this.#waiting.delete(socket)
    this.#ready.delete(socket)
    this.#running.delete(socket)
    this.#startNext()
  }

  /** The connection's first request is small or complete, so it leaves its room to other connections. */
  settle(socket: Socket): void {
    this.#pacer.remove(socket)
    this.#startNext()
  }

  /** Closes the waiting connections, since the server would wait for them. */
  stop(): void {
    for (const socket of this.#waiting) socket.destroy()
  }

  #startNext(): void {
    if (this.#ready.size === 0 || !this.#hasRoom) return
    // A queue that memory has slowed can be minutes long, so the newest client goes first.
    for (const [socket, begin] of this.#memory.pressure >= Pressure.moderate
      ? [...this.#ready].reverse()
      : this.#ready) {
      if (!this.#hasRoom) return
      this.#ready.delete(socket)
      if (socket.destroyed) continue
      this.#waiting.delete(socket)
      this.#running.add(socket)
      this.#pacer.add(socket)
      begin()
    }
  }

  get #hasRoom(): boolean {
    return this.#running.size < handshakesMax && this.#pacer.hasCapacity
  }
}
