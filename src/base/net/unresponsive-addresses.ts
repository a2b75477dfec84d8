// Avoids the unresponsive addresses of a host name. Node tries the next address only if a connection attempt
// fails, but the kernel still accepts connections for a process that hangs.
import { type LookupAddress, lookup as systemLookup } from 'node:dns'
import type { LookupFunction } from 'node:net'
import type { Clock } from '../clock.ts'

/** One attempt to reach a name. */
export interface Dial {
  /** For the option `lookup` of the socket. */
  readonly lookup: LookupFunction
  /** Call it if the server has not responded in time. Later dials then begin with another address. */
  onSilent(): void
}

/**
 * How long an unresponsive ("silent") address is tried last. It is long, since each new try can cost a
 * request.
 */
const avoidedMs = 60_000

export class UnresponsiveAddresses {
  readonly #clock: Pick<Clock, 'monotonic'>
  readonly #lookup: LookupFunction
  /** When each address was last silent, by name and address. */
  readonly #silentAt = new Map<string, number>()

  constructor(clock: Pick<Clock, 'monotonic'>, lookup = systemLookup as LookupFunction) {
    this.#clock = clock
    this.#lookup = lookup
  }

  dial(): Dial {
    let first: string | undefined
    return {
      lookup: (name, options, done) =>
        this.#lookup(name, { ...options, all: true }, (error, found) => {
          if (error) return done(error, '')
          const addresses = this.#inOrder(name, found as LookupAddress[])
          const { address, family } = addresses[0] as LookupAddress
          first = `${name} ${address}`
          if (options.all) done(null, addresses)
          else done(null, address, family)
        }),
      // If the first address has refused the connection and a later one hangs, the next dial begins with that
      // later one.
      onSilent: () => void (first && this.#silentAt.set(first, this.#clock.monotonic())),
    }
  }

  /** The most recently silent address comes last, so the addresses rotate if all of them are silent. */
  #inOrder(name: string, found: readonly LookupAddress[]): LookupAddress[] {
    const since = this.#clock.monotonic() - avoidedMs
    for (const [key, at] of this.#silentAt) if (at <= since) this.#silentAt.delete(key)
    const rank = ({ address }: LookupAddress) => this.#silentAt.get(`${name} ${address}`) ?? since
    return found.toSorted((a, b) => rank(a) - rank(b))
  }
}
