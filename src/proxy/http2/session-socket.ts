// Performs the I/O of a session on a socket, for clients and services alike.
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

  /** Closes the socket at once. The peer gets GOAWAY if the system takes it without waiting. */
  destroy(): void {
    this.session.close()
    this.#write()
    this.#socket.destroy()
  }

  /** Flushes with the batch of writes, and then calls `onProgress`. */
  flushSoon(): void {
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#options.writes.add(this)
    // A request must not be held after its target was checked, since that target could be removed meanwhile.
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
