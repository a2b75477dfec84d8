// Limits the number and duration of unauthenticated connections.
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import { canonicalHost, formatAddress } from '../../base/net/address.ts'

/**
 * Time from the first packet to a valid hello, which takes three round trips. Higher tolerates slower links
 * and CPU-starved nodes, and lets unauthenticated connections occupy slots for longer. It exceeds the 27 s
 * for which a starved node waits for its dial, so that no handshake is thrown away while its dialler still
 * wants it.
 */
const graceMs = 30_000

/**
 * If all slots are taken, the oldest connection is closed, not the newest. A node authenticates within
 * milliseconds, so an attacker would need ten thousand connections per second to keep it out, instead of 64
 * in half a minute.
 */
const defaultSlots = 64

type OnFailed = (reason: 'too-slow' | 'too-many' | 'no-handshake', from: string) => void

export class PendingHandshakes {
  readonly #clock: Clock
  readonly #onFailed: OnFailed
  readonly #slotsMax: number
  /** By remote address and port, oldest first. */
  readonly #waiting = new Map<string, { socket: Socket; timer: Timer }>()

  constructor(clock: Clock, onFailed: OnFailed, slotsMax = defaultSlots) {
    this.#clock = clock
    this.#onFailed = onFailed
    this.#slotsMax = slotsMax
  }

  get size(): number {
    return this.#waiting.size
  }

  add(socket: Socket): void {
    const from = addressOf(socket)
    const [oldest] = this.#waiting.keys()
    if (this.#waiting.size >= this.#slotsMax && oldest !== undefined) this.#evict(oldest, 'too-many')
    const timer = this.#clock.after(graceMs, () => this.#evict(from, 'too-slow'))
    this.#waiting.set(from, { socket, timer })
    socket.once('close', () => {
      if (this.#waiting.get(from)?.socket !== socket) return
      this.remove(from)
      this.#onFailed('no-handshake', from)
    })
  }

  /**
   * Removes a connection that was authenticated or rejected. Returns false if it was not waiting any more.
   */
  remove(from: string): boolean {
    this.#waiting.get(from)?.timer.cancel()
    return this.#waiting.delete(from)
  }

  close(): void {
    for (const [from, { socket }] of this.#waiting) {
      this.remove(from)
      socket.destroy()
    }
  }

  #evict(from: string, reason: 'too-slow' | 'too-many'): void {
    const waiting = this.#waiting.get(from)
    this.remove(from)
    this.#onFailed(reason, from)
    waiting?.socket.destroy()
  }
}

/** Identifies a connection before and after the TLS handshake, which wraps the socket. */
export function addressOf(socket: Socket): string {
  return formatAddress({ host: canonicalHost(socket.remoteAddress ?? ''), port: socket.remotePort ?? 0 })
}
