// The sockets of open links, with the certificates by which they were admitted.
import type { TLSSocket } from 'node:tls'
import type { Admitted, Trust } from './trust.ts'

export class OpenSockets {
  readonly #others = new Map<TLSSocket, Admitted>()

  add(socket: TLSSocket, other: Admitted): void {
    this.#others.set(socket, other)
    socket.once('close', () => this.#others.delete(socket))
  }

  /** Closes each socket whose certificate is not accepted any more, and reports the reason before. */
  closeRefused(trust: Trust, nowMs: number, onRefused: (socket: TLSSocket, why: string) => void): void {
    for (const [socket, other] of this.#others) {
      const why = socket.destroyed ? undefined : trust.whyRefused(other, nowMs)
      if (why === undefined) continue
      onRefused(socket, why)
      socket.destroy(new Error(why))
    }
  }
}
