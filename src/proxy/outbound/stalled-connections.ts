// Watches connections to a host name that are waiting for their TCP handshake. The address of a removed
// container or pod rarely refuses a connection: it drops the packets, so a request would wait for its entire
// `connect_timeout` although the name has moved, or has another address that works.
import { connect, type Socket } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'

/** The code of the error that ends a connection after the name has stopped resolving to its address. */
export const addressGoneCode = 'EADDRGONE'
/** The code of the error that ends a connection after another address has accepted one sooner. */
export const overtakenCode = 'EOVERTAKEN'

/** A handshake that takes this long has lost a packet. */
const stalledMs = 1000
const checkMs = 500
/** The delay between the probes of further addresses (RFC 8305, 5). */
const probeDelayMs = 250

interface PendingConnect {
  readonly since: number
  /** The address that is being tried. Undefined until the name is resolved. */
  address: string | undefined
  /** The addresses that neither the socket nor a probe has tried. */
  readonly untried: Set<string>
  readonly probes: Socket[]
  probeTimer?: Timer
}

export class StalledConnections {
  readonly #clock: Clock
  readonly #lookUpAgain: () => Promise<readonly string[]>
  readonly #onOvertaken: (stalled: string, winner: string) => void
  readonly #pending = new Map<Socket, PendingConnect>()
  #timer: Timer | undefined

  /** @param lookUpAgain  resolves with the current addresses of the name, and never rejects */
  constructor(
    clock: Clock,
    lookUpAgain: () => Promise<readonly string[]>,
    onOvertaken: (stalled: string, winner: string) => void,
  ) {
    this.#clock = clock
    this.#lookUpAgain = lookUpAgain
    this.#onOvertaken = onOvertaken
  }

  /**
   * Destroys a new socket if its handshake stalls at an address that the name no longer has, or while another
   * address accepts a connection.
   */
  watch(socket: Socket): void {
    const pending: PendingConnect = {
      since: this.#clock.monotonic(),
      address: undefined,
      untried: new Set(),
      probes: [],
    }
    this.#pending.set(socket, pending)
    socket.on('lookup', (_error, address) => pending.untried.add(address))
    socket.on('connectionAttempt', (address, port) => {
      pending.address = address
      pending.untried.delete(address)
      this.#probeAfter(stalledMs, socket, pending, port)
    })
    const forget = () => this.#forget(socket)
    socket.once('connect', forget).once('close', forget)
    this.#timer ??= this.#startTimer()
  }

  /**
   * Tries the other addresses in parallel with the socket's own handshake, which may just be slow (RFC 8305,
   * 5). A socket cannot adopt the connection of a probe, so the retry opens its own.
   */
  #probeAfter(delayMs: number, socket: Socket, pending: PendingConnect, port: number): void {
    const [host] = pending.untried
    pending.probeTimer?.cancel()
    if (host === undefined) return
    pending.probeTimer = this.#clock.after(delayMs, () => {
      const probe = connect({ host, port }, () => {
        const stalled = pending.address as string
        if (!socket.connecting || stalled === host) return
        this.#onOvertaken(stalled, host)
        socket.destroy(
          Object.assign(new Error(`${stalled} is not responding, but ${host} is`), { code: overtakenCode }),
        )
      })
      // The error of the socket's own attempt is the one to report.
      pending.probes.push(probe.on('error', () => {}))
      pending.untried.delete(host)
      this.#probeAfter(probeDelayMs, socket, pending, port)
    })
  }

  #forget(socket: Socket): void {
    const pending = this.#pending.get(socket)
    pending?.probeTimer?.cancel()
    for (const probe of pending?.probes ?? []) probe.destroy()
    if (!this.#pending.delete(socket) || this.#pending.size > 0) return
    this.#timer?.cancel()
    this.#timer = undefined
  }

  #startTimer(): Timer {
    return this.#clock.after(checkMs, () => {
      this.#timer = this.#startTimer()
      void this.#abortStaleAddresses()
    })
  }

  async #abortStaleAddresses(): Promise<void> {
    if (this.#stalled.length === 0) return
    const current = await this.#lookUpAgain()
    // A name has no address between an old container and the new one, and the request can wait for the new
    // container.
    if (current.length === 0) return
    for (const [socket, { address }] of this.#stalled)
      if (!current.includes(address as string)) socket.destroy(addressGone(address as string))
  }

  get #stalled(): [Socket, PendingConnect][] {
    const latest = this.#clock.monotonic() - stalledMs
    return [...this.#pending].filter(([, { since, address }]) => address !== undefined && since <= latest)
  }
}

function addressGone(address: string): Error {
  const message = `${address} is not responding, and the name no longer resolves to it`
  return Object.assign(new Error(message), { code: addressGoneCode })
}
