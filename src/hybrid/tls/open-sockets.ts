// The sockets of open links, with the certificates by which they were admitted.
import type { TLSSocket } from 'node:tls'
import type { Chain, Trust } from './trust.ts'

export class OpenSockets {
  readonly #chains = new Map<TLSSocket, Chain>()

  add(socket: TLSSocket, chain: Chain): void {
    this.#chains.set(socket, chain)
    socket.once('close', () => this.#chains.delete(socket))
  }

  /** Closes each socket whose certificate is not accepted any more, and reports the reason before. */
  closeRefused(trust: Trust, nowMs: number, onRefused: (socket: TLSSocket, why: string) => void): void {
    for (const [socket, chain] of this.#chains) {
      const why = socket.destroyed ? undefined : trust.whyRefused(chain, nowMs)
      if (why === undefined) continue
      onRefused(socket, why)
      socket.destroy(new Error(why))
    }
  }
}
