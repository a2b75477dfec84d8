// Keeps a UDP session off the source port of an earlier one while the service may still reply to that port.
// The kernel reuses a port as soon as it is closed, and the new session's client would get the late reply.
import type { Socket } from 'node:dgram'
import type { Clock } from '../../base/clock.ts'
import { type Address, formatAddress } from '../../base/net/address.ts'
import { connectUdp } from '../../base/os/udp-socket.ts'
import { xxHash } from '../../base/xx-hash.ts'
import { UpstreamFailed } from '../http/errors.ts'

/** A port stays reserved this long after its session's timeout, for services that reply too late. */
export const lateReplyMs = 5000

/**
 * The number of binds that one session may try, since the kernel picks source ports at random. While three
 * quarters of the ports are reserved, 1 session in 10,000 finds no free port.
 */
const triesMax = 32

/** After a failed search, sessions fail at once for this long, so that a flood takes little CPU time. */
const pauseMs = 100

const portCount = 2 ** 16

/** A port can be reserved for this many targets at once. A row takes memory only once it is needed. */
const rowCount = 32

/**
 * The numbers of one reservation: when it ends on the monotonic clock, the session timeout that this end
 * includes, and its owner, which combines the hashes of the target and the service. Stored by 0.10.0, a
 * reservation has no owner, and its row is the hash of its target.
 */
export const reservationFields = { freeAt: 0, timeoutMs: 1, owner: 2, count: 3 } as const

/** A target's hash has 32 bits, which leaves this many values for the service in a 64-bit float. */
const serviceKeys = 2 ** 21

/** `troop status` reports up to this many services without free ports, each for this long. */
const shortagesMax = 32
export const shortageShownMs = 60_000

/** The memory that all workers of a node share. */
export interface SourcePortTable {
  /** Rows with one reservation for each port. Only the session that has a port's socket writes them. */
  readonly reservations: Float64Array
  /** Pairs of a `serviceKeyOf` and the end of its shortage, on the monotonic clock. */
  readonly shortages: Float64Array
}

export interface SourcePort {
  readonly socket: Socket
  /** Identifies the port's reservation, for `reserve` and `release`. */
  readonly slot: number
}

export interface SourcePortsOptions {
  readonly table: SourcePortTable
  readonly clock: Clock
  /** See `connectUdp`. */
  readonly bufferBytes: number
  /** Returns the current session timeout of the service with this `serviceKeyOf`. */
  readonly timeoutOf: (serviceKey: number) => number
}

export function createSourcePortTable(): SourcePortTable {
  const numbers = (count: number) =>
    new Float64Array(new SharedArrayBuffer(count * Float64Array.BYTES_PER_ELEMENT))
  return {
    reservations: numbers(rowCount * portCount * reservationFields.count),
    shortages: numbers(2 * shortagesMax),
  }
}

export function serviceKeyOf(serviceId: string): number {
  return (xxHash(serviceId) >>> 0) % serviceKeys
}

/** Returns the keys of the services that have recently found no free port. */
export function recentShortages({ shortages }: SourcePortTable, now: number): Set<number> {
  return new Set(shortages.filter((_, i) => i % 2 === 0 && (shortages[i + 1] as number) > now))
}

export class SourcePorts {
  readonly #options: SourcePortsOptions
  readonly #reservations: Float64Array
  /** By the hash of the target. */
  readonly #pausedUntil = new Map<number, number>()

  constructor(options: SourcePortsOptions) {
    this.#options = options
    this.#reservations = options.table.reservations
  }

  /**
   * Returns a socket on a port that is not reserved for this target. A socket receives only from its target,
   * so reservations for other targets do not matter.
   * @throws {UpstreamFailed} if no free source port is found, and the errors of `connectUdp`
   */
  async connect(target: Address, serviceId: string): Promise<SourcePort> {
    const { clock, bufferBytes } = this.#options
    const [targetKey, serviceKey] = [xxHash(formatAddress(target)) >>> 0, serviceKeyOf(serviceId)]
    for (let tries = 1; clock.monotonic() >= (this.#pausedUntil.get(targetKey) ?? 0); tries++) {
      const socket = await connectUdp(target, bufferBytes)
      const slot = this.#findSlot(socket.address().port, targetKey, serviceKey)
      if (slot !== undefined) {
        this.#pausedUntil.delete(targetKey)
        this.#reservations.set([0, 0, targetKey * serviceKeys + serviceKey], slot)
        return { socket, slot }
      }
      socket.close()
      if (tries >= triesMax) this.#pausedUntil.set(targetKey, clock.monotonic() + pauseMs)
    }
    this.#recordShortage(serviceKey)
    const remedy = 'lower read_timeout and write_timeout of its service'
    throw new UpstreamFailed('exhausted', `recent UDP sessions have reserved all source ports; ${remedy}`)
  }

  /** Call it for each datagram of the port's session. */
  reserve(slot: number, now: number, timeoutMs: number): void {
    this.#reservations[slot + reservationFields.freeAt] = now + timeoutMs + lateReplyMs
    this.#reservations[slot + reservationFields.timeoutMs] = timeoutMs
  }

  release(slot: number): void {
    this.#reservations[slot + reservationFields.freeAt] = 0
  }

  /** Returns the port's first free slot, unless the port is reserved for this target. */
  #findSlot(port: number, targetKey: number, serviceKey: number): number | undefined {
    const now = this.#options.clock.monotonic()
    let free: number | undefined
    for (let row = 0; row < rowCount; row++) {
      const slot = (row * portCount + port) * reservationFields.count
      const assumedOwner = row === targetKey % rowCount ? targetKey * serviceKeys + serviceKey : 0
      const owner = this.#reservations[slot + reservationFields.owner] || assumedOwner
      if (!this.#isReserved(slot, owner % serviceKeys, now)) free ??= slot
      else if (Math.floor(owner / serviceKeys) === targetKey) return undefined
    }
    return free
  }

  /** A reservation ends earlier if its service's timeout has been lowered since. */
  #isReserved(slot: number, serviceKey: number, now: number): boolean {
    const freeAt = this.#reservations[slot + reservationFields.freeAt] as number
    const timeoutMs = this.#reservations[slot + reservationFields.timeoutMs] as number
    return freeAt > now && freeAt - timeoutMs + this.#options.timeoutOf(serviceKey) > now
  }

  #recordShortage(serviceKey: number): void {
    const { table, clock } = this.#options
    const { shortages } = table
    const now = clock.monotonic()
    const known = shortages.findIndex((key, i) => i % 2 === 0 && key === serviceKey)
    const at =
      known >= 0 ? known : shortages.findIndex((_, i) => i % 2 === 0 && (shortages[i + 1] as number) <= now)
    if (at >= 0) shortages.set([serviceKey, now + shortageShownMs], at)
  }
}
