// Connections to a name that wait for their TCP handshake. The address of a removed container or pod rarely
// refuses a connection: it drops the packets, so a request would wait for its whole `connect_timeout`
// although the name has moved.
import type { Socket } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'

/** The code of the error that ends a connection after the name has lost its address. */
export const addressGoneCode = 'EADDRGONE'

/** A handshake that takes this long has lost a packet. */
const stalledMs = 1000
const checkMs = 500

interface Dialling {
  readonly since: number
  /** The address that is being tried. Undefined until the name is resolved. */
  address: string | undefined
}

export class StalledConnections {
  readonly #clock: Clock
  readonly #lookUpAgain: () => Promise<readonly string[]>
  readonly #dialling = new Map<Socket, Dialling>()
  #timer: Timer | undefined

  /** @param lookUpAgain  resolves with the current addresses of the name, and never rejects */
  constructor(clock: Clock, lookUpAgain: () => Promise<readonly string[]>) {
    this.#clock = clock
    this.#lookUpAgain = lookUpAgain
  }

  /** Destroys a new socket if its handshake stalls at an address that the name no longer has. */
  watch(socket: Socket): void {
    const dialling: Dialling = { since: this.#clock.monotonic(), address: undefined }
    this.#dialling.set(socket, dialling)
    socket.on('connectionAttempt', (address) => {
      dialling.address = address
    })
    const forget = () => this.#forget(socket)
    socket.once('connect', forget).once('close', forget)
    this.#timer ??= this.#startTimer()
  }

  #forget(socket: Socket): void {
    if (!this.#dialling.delete(socket) || this.#dialling.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #startTimer(): Timer {
    return this.#clock.after(checkMs, () => {
      this.#timer = this.#startTimer()
      void this.#endMoved()
    })
  }

  async #endMoved(): Promise<void> {
    if (this.#stalled.length === 0) return
    const current = await this.#lookUpAgain()
    // A name has no address between an old container and the new one, and the request can wait for that one.
    if (current.length === 0) return
    for (const [socket, { address }] of this.#stalled)
      if (!current.includes(address as string)) socket.destroy(addressGone(address as string))
  }

  get #stalled(): [Socket, Dialling][] {
    const latest = this.#clock.monotonic() - stalledMs
    return [...this.#dialling].filter(([, { since, address }]) => address !== undefined && since <= latest)
  }
}

function addressGone(address: string): Error {
  const message = `${address} does not answer, and is no longer an address of the name`
  return Object.assign(new Error(message), { code: addressGoneCode })
}
