// Resolves upstream hosts by the hosts file, then by DNS, with a cache that respects time to live. Node's own lookup
// asks the system for every connection, on a few threads that a slow name server blocks for all.
import type { LookupAddress, SrvRecord } from 'node:dns'
import { Resolver } from 'node:dns/promises'
import { readFile } from 'node:fs/promises'
import type { LookupFunction } from 'node:net'
import QuickLRU from 'quick-lru'
import type { Clock } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { isOutOfFiles } from '../../base/os/open-files.ts'
import { type Hosts, parseHosts, parseSearch, type Search, searchCandidates } from './resolver-files.ts'

export interface HostResolverOptions {
  readonly clock: Clock
  /** Name servers, as `address` or `address:port`. Default: the system's. */
  readonly servers?: readonly string[]
  /** Default `/etc/hosts` and `/etc/resolv.conf`. An unreadable file counts as empty. */
  readonly hostsFile?: string
  readonly resolvFile?: string
  /** Timeout of a query, which is sent twice. Default 2,000. */
  readonly timeoutMs?: number
}

/** Cached names; each takes some hundred bytes. */
const namesMax = 10_000
/** Time before a name that does not exist, or could not be resolved, is looked up again. */
const retryMs = 5000
/** Time that an IPv4 result waits for IPv6 (RFC 8305, 3). */
const otherFamilyMs = 50
/** Time for which SRV records are kept, since node:dns does not tell theirs; and that of names that exist without any. */
const servicesMs = 5000
const noServicesMs = 30_000
/** Interval at which the system's files are read. */
const filesMs = 5000

const loopback: readonly LookupAddress[] = [
  { address: '127.0.0.1', family: 4 },
  { address: '::1', family: 6 },
]

interface ResolvedHost {
  /** The name that was found, with its search domain. Undefined if none exists. */
  readonly name?: string
  /** IPv4 first, since many names have unreachable IPv6 addresses. Empty if the name does not exist. */
  addresses: readonly LookupAddress[]
  /** Expiry, on the monotonic clock. */
  readonly until: number
  /** True if the last lookup failed, and these addresses are from an earlier one. */
  readonly isStale: boolean
  /** Number of lookups so far, which rotates the addresses. */
  uses: number
}

interface ResolvedServices {
  readonly records: readonly SrvRecord[]
  /** Expiry, on the monotonic clock. */
  readonly until: number
}

interface DnsRecord extends LookupAddress {
  readonly ttl: number
}

interface Files {
  readonly hosts: Hosts
  readonly search: Search
  readonly resolv: string
  readonly readAt: number
}

export class HostResolver {
  readonly #options: HostResolverOptions
  readonly #cache = new QuickLRU<string, ResolvedHost>({ maxSize: namesMax })
  readonly #services = new QuickLRU<string, ResolvedServices>({ maxSize: namesMax })
  /** Lookups in progress, by name; concurrent callers share one. */
  readonly #lookups = new Map<string, Promise<ResolvedHost>>()
  #files: Files | undefined
  #resolver: Resolver

  constructor(options: HostResolverOptions) {
    this.#options = options
    this.#resolver = this.#newResolver()
  }

  /** For `net.connect`, which tries the addresses in turn. */
  readonly lookup: LookupFunction = (host, { all }, done) => {
    const onResolved = (addresses: readonly LookupAddress[]) => {
      const [first] = addresses as [LookupAddress]
      if (all) done(null, [...addresses])
      else done(null, first.address, first.family)
    }
    this.resolve(host).then(onResolved, (error) => done(error, ''))
  }

  /**
   * Returns one or more addresses in the order to try them. Each call starts with another address of a family.
   * @throws {Error} `ENOTFOUND` if there is none, else the resolver's error
   */
  async resolve(host: string): Promise<readonly LookupAddress[]> {
    const name = host.toLowerCase()
    const { hosts, search } = await this.#readFiles()
    const own = ownAddresses(name, hosts)
    if (own) return own
    const cached = await this.#find(name, search)
    const { addresses } = cached
    if (addresses.length === 0) throw notFound(host)
    const use = cached.uses++
    return [4, 6].flatMap((family) => {
      const all = addresses.filter((address) => address.family === family)
      const first = use % all.length
      return [...all.slice(first), ...all.slice(0, first)]
    })
  }

  /**
   * Returns the name under which `host` has addresses, with its search domain and a last dot. Undefined if it has none.
   * @throws {Error} the resolver's
   */
  async completeName(host: string): Promise<string | undefined> {
    const given = host.toLowerCase()
    const { hosts, search } = await this.#readFiles()
    if (ownAddresses(given, hosts)) return given
    const { name } = await this.#find(given, search)
    return name && `${name}.`
  }

  /**
   * Returns the SRV records with the lowest priority, or none.
   * @throws {Error} the resolver's
   */
  async resolveServices(host: string): Promise<readonly SrvRecord[]> {
    const name = host.toLowerCase()
    const { hosts, search } = await this.#readFiles()
    if (ownAddresses(name, hosts)) return []
    const cached = this.#services.get(name)
    if (cached && this.#options.clock.monotonic() < cached.until) return cached.records
    const found = await this.#lookUpServices(searchCandidates(name, search))
    this.#services.set(name, found)
    return found.records
  }

  /** A name that does not exist is asked again as soon as its address is, since both may appear together. */
  async #lookUpServices(names: readonly string[]): Promise<ResolvedServices> {
    const { clock } = this.#options
    let exists = false
    for (const name of names) {
      const all = await this.#resolver.resolveSrv(name).catch((error) => {
        exists ||= codeOf(error) === 'ENODATA'
        return noneIfAbsent(error)
      })
      const records = usableServices(all)
      if (records.length > 0) return { records, until: clock.monotonic() + servicesMs }
    }
    return { records: [], until: clock.monotonic() + (exists ? noServicesMs : retryMs) }
  }

  #find(name: string, search: Search): ResolvedHost | Promise<ResolvedHost> {
    const cached = this.#cache.get(name)
    if (cached && this.#options.clock.monotonic() < cached.until) return cached
    const lookup = this.#lookups.get(name) ?? this.#startLookup(name, search)
    // While the name servers are unreachable, the old addresses are used without waiting.
    return cached?.isStale ? cached : lookup
  }

  #startLookup(name: string, search: Search): Promise<ResolvedHost> {
    const lookup = this.#lookUp(name, search).finally(() => this.#lookups.delete(name))
    lookup.catch(() => undefined)
    this.#lookups.set(name, lookup)
    return lookup
  }

  async #lookUp(name: string, search: Search): Promise<ResolvedHost> {
    const cached = await this.#lookUpFirst(searchCandidates(name, search)).catch((error) => {
      const before = this.#cache.get(name)
      if (!before || before.addresses.length === 0) throw error
      return { ...before, until: this.#options.clock.monotonic() + retryMs, isStale: true }
    })
    this.#cache.set(name, cached)
    return cached
  }

  /**
   * Returns the first of `names` with addresses. As in glibc, the failing server of one domain does not hide the names
   * after it.
   */
  async #lookUpFirst(names: readonly string[]): Promise<ResolvedHost> {
    const failures: unknown[] = []
    for (const name of names) {
      const cached = await this.#records(name).catch((error) => void failures.push(error))
      if (cached) return cached
    }
    if (failures.length > 0) throw failures[0]
    return { addresses: [], until: this.#options.clock.monotonic() + retryMs, isStale: false, uses: 0 }
  }

  /** Returns undefined if the name does not exist or has no address. */
  async #records(name: string): Promise<ResolvedHost | undefined> {
    const ipv6 = this.#recordsOf(name, 6)
    ipv6.catch(() => undefined)
    let failure: unknown
    const ipv4 = await this.#recordsOf(name, 4).catch((error) => {
      failure = error
      return []
    })
    if (ipv4.length > 0) {
      const cached = this.#hostOf(name, ipv4)
      const added = ipv6.then(
        (records) => {
          cached.addresses = [...cached.addresses, ...records.map(toAddress)]
        },
        () => undefined,
      )
      await Promise.race([added, this.#options.clock.sleep(otherFamilyMs)])
      return cached
    }
    const records = await ipv6
    // IPv4 addresses may exist, but their lookup failed.
    if (records.length === 0 && failure) throw failure
    return records.length > 0 ? this.#hostOf(name, records) : undefined
  }

  #hostOf(name: string, records: readonly DnsRecord[]): ResolvedHost {
    const ttlSeconds = Math.min(...records.map(({ ttl }) => ttl))
    const until = this.#options.clock.monotonic() + ttlSeconds * 1000
    return { name, addresses: records.map(toAddress), until, isStale: false, uses: 0 }
  }

  async #recordsOf(name: string, family: 4 | 6): Promise<DnsRecord[]> {
    const records = await this.#resolver[`resolve${family}`](name, { ttl: true }).catch(noneIfAbsent)
    return records.map((record) => ({ ...record, family }))
  }

  async #readFiles(): Promise<Files> {
    const { clock, hostsFile = '/etc/hosts', resolvFile = '/etc/resolv.conf' } = this.#options
    const before = this.#files
    if (before && clock.monotonic() - before.readAt < filesMs) return before
    const texts = await Promise.all([textOf(hostsFile), textOf(resolvFile)]).catch(() => undefined)
    if (!texts && before) return before
    const [hosts, resolv] = texts ?? ['', '']
    // A resolver reads resolv.conf only when it is created.
    if (before && before.resolv !== resolv) this.#resolver = this.#newResolver()
    this.#files = {
      hosts: parseHosts(hosts),
      search: parseSearch(resolv),
      resolv,
      readAt: clock.monotonic(),
    }
    return this.#files
  }

  #newResolver(): Resolver {
    const { servers, timeoutMs = 2000 } = this.#options
    const resolver = new Resolver({ timeout: timeoutMs, tries: 2 })
    if (servers) resolver.setServers(servers)
    return resolver
  }
}

/** Returns the addresses of names that are never sent to a name server: RFC 6761, 6.3, and the hosts file. */
function ownAddresses(name: string, hosts: Hosts): readonly LookupAddress[] | undefined {
  const undotted = name.replace(/\.$/, '')
  const isLocal = undotted === 'localhost' || undotted.endsWith('.localhost')
  return isLocal ? loopback : hosts.get(undotted)
}

/** A record without a name says that there is no service (RFC 2782). */
function usableServices(records: readonly SrvRecord[]): readonly SrvRecord[] {
  const named = records.filter(({ name }) => name !== '' && name !== '.')
  const lowest = Math.min(...named.map(({ priority }) => priority))
  return named.filter(({ priority }) => priority === lowest)
}

/** @throws {Error} unless the name has other records only, does not exist, or is invalid */
function noneIfAbsent(error: unknown): [] {
  if (['ENODATA', 'ENOTFOUND', 'EBADNAME'].includes(codeOf(error) ?? '')) return []
  throw error
}

function toAddress({ address, family }: DnsRecord): LookupAddress {
  return { address, family }
}

/** Returns '' for an unreadable file. Rejects if no file descriptor is left. */
function textOf(path: string): Promise<string> {
  return readFile(path, 'utf8').catch((error) => {
    if (isOutOfFiles(error)) throw error
    return ''
  })
}

function notFound(host: string): Error {
  return Object.assign(new Error(`${host} has no address`), { code: 'ENOTFOUND' })
}
