// Tracks the names of targets in DNS: SRV records first, then addresses. The previous results are kept while
// name servers fail.
import { isIP } from 'node:net'
import type { Clock, Timer } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { preferredAddresses } from '../../base/net/preferred-addresses.ts'
import type { Outcome } from './health.ts'
import { type NameResolver, type ResolvedAddress, resolveRecords } from './srv-records.ts'

interface FollowedName {
  addresses: readonly ResolvedAddress[] | undefined
  /** On the monotonic clock. */
  readonly followedAt: number
  readonly listeners: Set<(addresses: readonly ResolvedAddress[]) => void>
}

/** The resolver responds from its cache until a record expires, so a look-up takes microseconds. */
const refreshMs = 1000
const lookupsPerSecondMax = 1000

export class TargetResolver {
  readonly #resolver: NameResolver
  readonly #clock: Clock
  readonly #names = new Map<string, FollowedName>()
  readonly #pending = new Set<FollowedName>()
  #timer: Timer | undefined

  constructor(resolver: NameResolver, clock: Clock) {
    this.#resolver = resolver
    this.#clock = clock
  }

  /** True if no result has arrived yet for a name that has been tracked since `ms` or later. */
  isPendingSince(ms: number): boolean {
    return this.#names.values().some(({ addresses, followedAt }) => !addresses && followedAt >= ms)
  }

  /**
   * Calls `onChange` with the addresses of `host` now, unless it is a name that was not looked up yet, and
   * after each change. Returns a function that unsubscribes.
   */
  follow(host: string, onChange: (addresses: readonly ResolvedAddress[]) => void): () => void {
    if (isIP(host) !== 0) {
      onChange([{ address: host, service: undefined }])
      return () => undefined
    }
    const name = this.#names.get(host) ?? {
      addresses: undefined,
      listeners: new Set(),
      followedAt: this.#clock.monotonic(),
    }
    this.#names.set(host, name)
    name.listeners.add(onChange)
    if (name.addresses) onChange(name.addresses)
    else void this.#refresh(host, name)
    this.#timer ??= this.#startTimer()
    return () => {
      name.listeners.delete(onChange)
      if (name.listeners.size === 0 && this.#names.get(host) === name) this.#names.delete(host)
    }
  }

  /**
   * Looks up a name again after a connection to it has failed, since its server may have moved. The resolver
   * limits how often.
   */
  onFailure(host: string, { report }: Outcome): void {
    if (report !== 'tcp' && report !== 'timeout') return
    const name = this.#names.get(host)
    // With `use_srv_name`, the host is the name in an SRV record, and the next refresh finds its addresses.
    if (!name) this.#resolver.reresolve?.(`${host}.`)
    else if (this.#resolver.reresolve?.(host)) void this.#refresh(host, name)
  }

  stop(): void {
    this.#timer?.cancel()
    this.#names.clear()
  }

  #startTimer(): Timer {
    const delayMs = Math.max(refreshMs, (this.#names.size / lookupsPerSecondMax) * 1000)
    return this.#clock.after(delayMs, () => this.#refreshAll())
  }

  #refreshAll(): void {
    this.#timer = this.#names.size > 0 ? this.#startTimer() : undefined
    for (const [host, name] of this.#names) void this.#refresh(host, name)
  }

  async #refresh(host: string, name: FollowedName): Promise<void> {
    if (this.#pending.has(name)) return
    this.#pending.add(name)
    const found = await this.#lookUp(host, name).catch((error) => {
      // Only a response that the name does not exist replaces the known addresses.
      return codeOf(error) === 'ENOTFOUND' ? [] : (name.addresses ?? [])
    })
    this.#pending.delete(name)
    const sorted = found.toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
    const previous = name.addresses
    if (previous && previous.map(keyOf).join() === sorted.map(keyOf).join()) return
    name.addresses = sorted
    for (const onChange of name.listeners) onChange(sorted)
  }

  async #lookUp(host: string, { addresses: previous }: FollowedName): Promise<readonly ResolvedAddress[]> {
    const [services, addresses] = await Promise.allSettled([
      this.#resolver.resolveServices(host),
      this.#resolver.resolve(host),
    ])
    if (services.status === 'fulfilled' && services.value.length > 0)
      return resolveRecords(this.#resolver, services.value, this.#clock, previous?.[0] ? 'refresh' : 'first')
    // Do not fall back if an SRV query fails: the name may also have plain addresses, where nothing listens
    // on the target's own port.
    if (services.status === 'rejected' && previous?.[0]?.service) throw services.reason
    if (addresses.status === 'rejected') throw addresses.reason
    return preferredAddresses(addresses.value).map(({ address }) => ({ address, service: undefined }))
  }
}

function keyOf({ address, service }: ResolvedAddress): string {
  return service
    ? `${address} ${service.port} ${service.weight} ${service.name} ${service.priority}`
    : address
}
