// Limits concurrent TLS handshakes while a worker is low on connection slots or memory. A handshake
// takes about 50 KB and a millisecond. Thousands at once would fill the memory, and be so slow that all of
// them are evicted before they end.

import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { putBack } from '../../base/node-internals/unread-bytes.ts'
import { ConnectionPacer } from '../../base/threads/connection-pacer.ts'
import type { Memory } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'

/** Enough to keep a worker busy with clients that have a network latency of 200 ms. */
export const handshakesMax = 256

/**
 * The number of `ConnectionPacer` intervals for which a connection counts as new. That is four seconds,
 * enough for even a client that opens hundreds of connections to begin its first request on each.
 */
const newConnectionIntervals = 16

/** A client sends only its ClientHello before the server responds. */
const helloBytesMax = 64 * 1024

export class HandshakeQueue {
  readonly #clock: Clock
  readonly #timeoutMs: number
  readonly #memory: Memory
  readonly #pacer: ConnectionPacer
  readonly #waiting = new Set<Socket>()
  /**
   * The waiting sockets whose client has sent something, oldest first, each with the function that starts its
   * handshake.
   */
  readonly #ready = new Map<Socket, () => void>()
  readonly #running = new Set<Socket>()

  /** @param timeoutMs  a socket that has waited this long is closed */
  constructor(clock: Clock, timeoutMs: number, memory: Memory) {
    this.#memory = memory
    this.#pacer = new ConnectionPacer({
      memory,
      clock,
      intervals: newConnectionIntervals,
      onCapacity: () => this.#startNext(),
    })
    this.#clock = clock
    this.#timeoutMs = timeoutMs
  }

  /**
   * Calls `start` once the socket's handshake may begin.
   * @param isOverLimit  true if the worker has too many connections
   */
  add(socket: Socket, isOverLimit: boolean, start: () => void): void {
    socket.once('close', () => {
      this.#pacer.remove(socket)
      this.remove(socket)
    })
    if (isOverLimit || !this.#pacer.hasCapacity) this.#enqueue(socket, start)
    else {
      this.#pacer.add(socket)
      start()
    }
  }

  /**
   * A socket only becomes ready once its client has sent data, so a silent client does not delay other
   * clients.
   */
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

  /** Called when the handshake on this socket has ended. */
  remove(socket: Socket): void {
    this.#waiting.delete(socket)
    this.#ready.delete(socket)
    this.#running.delete(socket)
    this.#startNext()
  }

  /**
   * Stops counting a connection as new, which frees capacity for other connections. Called when its first
   * request is small or complete.
   */
  settle(socket: Socket): void {
    this.#pacer.remove(socket)
    this.#startNext()
  }

  /** Closes the waiting connections, since the server would wait for them. */
  stop(): void {
    for (const socket of this.#waiting) socket.destroy()
  }

  #startNext(): void {
    if (this.#ready.size === 0 || !this.#hasCapacity) return
    // Under memory pressure the queue can be minutes long, so the newest client goes first.
    for (const [socket, begin] of this.#memory.pressure >= Pressure.moderate
      ? [...this.#ready].reverse()
      : this.#ready) {
      if (!this.#hasCapacity) return
      this.#ready.delete(socket)
      if (socket.destroyed) continue
      this.#waiting.delete(socket)
      this.#running.add(socket)
      this.#pacer.add(socket)
      begin()
    }
  }

  get #hasCapacity(): boolean {
    return this.#running.size < handshakesMax && this.#pacer.hasCapacity
  }
}
