// Performs the I/O of an HTTP/2 session on a socket, for both client and upstream connections.
import type { Socket } from 'node:net'
import type { Flushable, WriteBatch } from '../../base/write-batch.ts'
import { Session, type SessionObserver, type SessionOptions } from './session.ts'

export interface SessionOwner extends SessionObserver {
  /** Called after each read and each write, when the closed streams have been reported. */
  onProgress?(): void
}

export interface SessionSocketOptions extends SessionOptions {
  readonly writes: WriteBatch
  /** Returns ms on a monotonic clock. */
  readonly now: () => number
}

export class SessionSocket implements Flushable {
  readonly session: Session
  readonly #socket: Socket
  readonly #options: SessionSocketOptions
  readonly #owner: SessionOwner
  #isFlushDue = false

  /** The owner passes the input to `receive`, and handles the socket's errors. */
  constructor(socket: Socket, options: SessionSocketOptions, owner: SessionOwner) {
    this.#socket = socket
    this.#options = options
    this.#owner = owner
    this.session = new Session(options, owner, () => this.flushSoon())
    // HTTP/2 needs both directions: a peer that ends its side has disconnected.
    socket.once('end', () => socket.destroy())
    socket.once('close', () => {
      this.session.end()
      this.#report()
    })
  }

  /** Keeps no reference to `bytes`. */
  readonly receive = (bytes: Buffer): void => {
    if (this.#socket.writable) this.session.receive(bytes, this.#options.now())
    this.#report()
  }

  flush(): void {
    this.#isFlushDue = false
    this.#write()
    this.#report()
  }

  /**
   * Closes the socket at once. The peer gets GOAWAY only if the operating system accepts the write
   * immediately.
   */
  destroy(): void {
    this.session.close()
    this.#write()
    this.#socket.destroy()
  }

  /** Schedules a flush with the next write batch, and then calls `onProgress`. */
  flushSoon(): void {
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#options.writes.add(this)
    // Upstream requests are exempt from delayed flushing: the target was already checked, and could be
    // removed during a delay.
    if (this.#options.role === 'client') this.#options.writes.exempt(this)
  }

  #write(): void {
    const socket = this.#socket
    const chunks = socket.writable ? this.session.takeOutput() : undefined
    if (!chunks) return
    const last = chunks.length - 1
    if (last > 0) socket.cork()
    for (let i = 0; i < last; i++) socket.write(chunks[i] as Buffer)
    socket.write(chunks[last] as Buffer, this.#onWritten)
    if (last > 0) socket.uncork()
  }

  readonly #onWritten = (error?: Error | null): void => {
    if (error || this.#socket.destroyed) return
    this.session.onOutputSent()
    this.#report()
  }

  #report(): void {
    const { session } = this
    session.reportClosedStreams()
    if (session.isFinished && session.unsentBytes === 0 && this.#socket.writable) this.#socket.end()
    this.#owner.onProgress?.()
  }
}
