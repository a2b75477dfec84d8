// The sockets of open links, with the certificates by which they were admitted.
import type { TLSSocket } from 'node:tls'
import type { AdmittedPeer, Trust } from './trust.ts'

export class OpenSockets {
  readonly #peers = new Map<TLSSocket, AdmittedPeer>()

  add(socket: TLSSocket, peer: AdmittedPeer): void {
    this.#peers.set(socket, peer)
    socket.once('close', () => this.#peers.delete(socket))
  }

  /** Closes each socket whose certificate is not accepted any more, and reports the reason first. */
  closeUntrusted(trust: Trust, nowMs: number, onUntrusted: (socket: TLSSocket, why: string) => void): void {
    for (const [socket, peer] of this.#peers) {
      const why = socket.destroyed ? undefined : trust.whyRejected(peer, nowMs)
      if (why === undefined) continue
      onUntrusted(socket, why)
      socket.destroy(new Error(why))
    }
  }
}
