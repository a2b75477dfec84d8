// Resolves upstream hosts by the hosts file, then by DNS, with a cache that respects TTLs. Node's own lookup
// calls the system resolver for every connection, on a small thread pool that one slow name server can block.
import type { LookupAddress, SrvRecord } from 'node:dns'
import { readFile } from 'node:fs/promises'
import type { LookupFunction } from 'node:net'
import QuickLRU from 'quick-lru'
import { type Clock, waitAtMost } from '../../base/clock.ts'
import { codeOf } from '../../base/errors.ts'
import { isOutOfFiles } from '../../base/os/open-files.ts'
import { ProxyCounters } from '../stats/proxy-counters.ts'
import { isNotFoundAnswer, NameServers } from './name-servers.ts'
import { type Hosts, parseHosts, parseSearch, type SearchRules, searchCandidates } from './resolver-files.ts'

export interface HostResolverOptions {
  readonly clock: Clock
  /** Name servers, as `address` or `address:port`. Default: the system's. */
  readonly servers?: readonly string[]
  /** Default `/etc/hosts` and `/etc/resolv.conf`. An unreadable file counts as empty. */
  readonly hostsFile?: string
  readonly resolvFile?: string
  /** Timeout of a query, which is sent twice. Default 2,000. */
  readonly timeoutMs?: number
  /** Overrides the TTL of all records. */
  readonly validMs?: number | undefined
  /**
   * Time after their expiry for which addresses stay in use while the name servers fail. Default: no limit.
   */
  readonly staleMs?: number | undefined
  /** Time before a name that does not exist is looked up again. Default 5,000. */
  readonly notFoundMs?: number
  /** Time before a failed lookup is repeated. Default 0. */
  readonly errorMs?: number
  /** Default: separate counters for this resolver. */
  readonly counters?: ProxyCounters
}

/**
 * Time that callers wait for the lookup of a name whose addresses have expired, before they get these
 * addresses. A working name server answers sooner, also through several search domains.
 */
export const briefWaitMs = 500

/** The maximum number of cached names. Each takes a few hundred bytes. */
const namesMax = 10_000
const notFoundMsDefault = 5000
/**
 * The minimum time between two lookups triggered by failed connections, and between two failed lookups of a
 * name with known addresses.
 */
const reresolveMs = 1000
/**
 * For this long after a lookup got no answer, callers get the stale addresses without waiting for the next
 * lookup. After that, the name servers may well have recovered.
 */
const outageMs = 60_000
/** Time that an IPv4 result waits for IPv6 (RFC 8305, 3). */
const otherFamilyMs = 50
/** An address can pass to another server long before its TTL ends, and connections to it then succeed. */
const ttlMsMax = 30_000
/** Docker's name server gives 600 seconds, although a new container takes over a free address at once. */
const dockerTtlMsMax = 5000
/** How long SRV records are cached, since node:dns does not return their TTL. */
const srvTtlMs = 5000
/** How long to cache that a name exists but has no SRV records. */
const noSrvTtlMs = 30_000
/** Interval at which the hosts file and resolv.conf are read again. */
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
  /** When the name is looked up again, on the monotonic clock. */
  until: number
  /** When the addresses expire. After a failed lookup, `until` is later. */
  expiresAt: number
  /** Number of calls so far, which rotates the addresses. */
  uses: number
  /** When a later lookup last failed, or was late. */
  failedAt?: number
  /** The error of a lookup that had no addresses to fall back on. */
  readonly error?: unknown
}

interface Lookup {
  readonly result: Promise<ResolvedHost>
  /**
   * Resolves with the result, or with the stale addresses once `briefWaitMs` has passed since the first
   * caller began to wait.
   */
  brief?: Promise<ResolvedHost>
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
  readonly search: SearchRules
  readonly resolv: string
  readonly readAt: number
}

export class HostResolver {
  readonly counters: ProxyCounters
  readonly #options: HostResolverOptions
  readonly #cache = new QuickLRU<string, ResolvedHost>({ maxSize: namesMax })
  readonly #services = new QuickLRU<string, ResolvedServices>({ maxSize: namesMax })
  /** Lookups in progress, by name; concurrent callers share one. */
  readonly #lookups = new Map<string, Lookup>()
  /** When failed connections last caused a lookup, by name. */
  readonly #reresolvedAt = new QuickLRU<string, number>({ maxSize: namesMax })
  #files: Files | undefined
  #servers: NameServers

  constructor(options: HostResolverOptions) {
    this.#options = options
    this.counters = options.counters ?? new ProxyCounters()
    this.#servers = this.#newServers()
  }

  /** For `net.connect`, which tries the addresses one after another. */
  readonly lookup: LookupFunction = lookupBy((host) => this.resolve(host))

  /**
   * Returns one or more addresses in the order to try them. Within each address family, the order rotates
   * with each call.
   * @throws {Error} `ENOTFOUND` if there is none, else the resolver's error
   */
  async resolve(host: string): Promise<readonly LookupAddress[]> {
    const name = host.toLowerCase()
    const { hosts, search } = await this.#readFiles()
    const local = localAddresses(name, hosts)
    if (local) return local
    const cached = await this.#find(name, search)
    const { addresses } = cached
    if (addresses.length === 0) throw notFound(host)
    if (cached.failedAt !== undefined) this.counters.add('dnsStale', 1)
    const use = cached.uses++
    return [4, 6].flatMap((family) => {
      const all = addresses.filter((address) => address.family === family)
      const first = use % all.length
      return [...all.slice(first), ...all.slice(0, first)]
    })
  }

  /**
   * Returns when the addresses that `resolve` has just returned will be looked up again. Addresses from the
   * hosts file do not expire.
   */
  expiryOf(host: string): number {
    return this.#cache.get(host.toLowerCase())?.until ?? Number.POSITIVE_INFINITY
  }

  /**
   * Expires the cached records of `host`, because a connection to one of its addresses has failed. Returns
   * false if they were expired this way a moment ago, or are not from DNS.
   */
  reresolve(host: string): boolean {
    const name = host.toLowerCase()
    const now = this.#options.clock.monotonic()
    const cached = this.#cache.get(name)
    if (!cached || now < (this.#reresolvedAt.get(name) ?? now - reresolveMs) + reresolveMs) return false
    this.#reresolvedAt.set(name, now)
    const records = this.#services.get(name)?.records ?? []
    if (records.length > 0) this.#services.delete(name)
    for (const record of records) this.reresolve(`${record.name}.`)
    if (cached.addresses.length > 0) cached.until = now
    return true
  }

  /**
   * Expires all cached records. Known addresses are kept only as a fallback in case the name servers fail.
   */
  expireAll(): void {
    for (const cached of this.#cache.values()) cached.until = Number.NEGATIVE_INFINITY
    this.#services.clear()
    this.#files &&= { ...this.#files, readAt: Number.NEGATIVE_INFINITY }
  }

  /**
   * Returns the name under which `host` has addresses, with its search domain and a trailing dot. Undefined
   * if it has none.
   * @throws {Error} the resolver's error
   */
  async completeName(host: string): Promise<string | undefined> {
    const given = host.toLowerCase()
    const { hosts, search } = await this.#readFiles()
    if (localAddresses(given, hosts)) return given
    const { name } = await this.#find(given, search)
    return name && `${name}.`
  }

  /**
   * Returns the SRV records, or none.
   * @throws {Error} the resolver's error
   */
  async resolveServices(host: string): Promise<readonly SrvRecord[]> {
    const name = host.toLowerCase()
    const { hosts, search } = await this.#readFiles()
    if (localAddresses(name, hosts)) return []
    const cached = this.#services.get(name)
    if (cached && this.#options.clock.monotonic() < cached.until) return cached.records
    const found = await this.#lookUpServices(searchCandidates(name, search))
    this.#services.set(name, found)
    return found.records
  }

  /**
   * If a name does not exist, its SRV records are queried again as soon as its addresses are, since both may
   * appear together.
   */
  async #lookUpServices(names: readonly string[]): Promise<ResolvedServices> {
    const { clock, validMs, notFoundMs = notFoundMsDefault } = this.#options
    let exists = false
    for (const name of names) {
      const all = await this.#servers
        .query((resolver) => resolver.resolveSrv(name))
        .catch((error) => {
          exists ||= codeOf(error) === 'ENODATA'
          return noneIfAbsent(error)
        })
      // A record without a name means that the service is not available (RFC 2782).
      const records = all.filter((record) => record.name !== '' && record.name !== '.')
      if (records.length > 0) return { records, until: clock.monotonic() + (validMs ?? srvTtlMs) }
    }
    return { records: [], until: clock.monotonic() + (exists ? noSrvTtlMs : notFoundMs) }
  }

  #find(name: string, search: SearchRules): ResolvedHost | Promise<ResolvedHost> {
    const now = this.#options.clock.monotonic()
    const cached = this.#cache.get(name)
    if (cached && now < cached.until) return cached.error ? Promise.reject(cached.error) : cached
    const lookup = this.#lookups.get(name) ?? this.#startLookup(name, search)
    if (!cached || now >= this.#usableUntil(cached)) return lookup.result
    if (cached.failedAt !== undefined && now - cached.failedAt < outageMs) return cached
    lookup.brief ??= this.#waitBriefly(lookup.result, cached)
    return lookup.brief
  }

  /** Returns the time from which the addresses are too old to fall back on. */
  #usableUntil({ addresses, expiresAt }: ResolvedHost): number {
    const { staleMs = Number.POSITIVE_INFINITY } = this.#options
    return addresses.length > 0 ? expiresAt + staleMs : Number.NEGATIVE_INFINITY
  }

  async #waitBriefly(result: Promise<ResolvedHost>, known: ResolvedHost): Promise<ResolvedHost> {
    const { clock } = this.#options
    let found: ResolvedHost | undefined
    const answered = result.then((host) => {
      found = host
    })
    await waitAtMost(clock, briefWaitMs, answered)
    if (!found) known.failedAt = clock.monotonic()
    return found ?? known
  }

  #startLookup(name: string, search: SearchRules): Lookup {
    const lookup = { result: this.#lookUp(name, search).finally(() => this.#lookups.delete(name)) }
    lookup.result.catch(() => undefined)
    this.#lookups.set(name, lookup)
    return lookup
  }

  async #lookUp(name: string, search: SearchRules): Promise<ResolvedHost> {
    const before = this.#cache.get(name)
    // A name server that drops queries for IPv6 must not delay requests after each expiry.
    const expectsIpv6 = !before?.name || before.addresses.some(({ family }) => family === 6)
    const found = await this.#lookUpFirst(searchCandidates(name, search), expectsIpv6).catch((error) =>
      this.#afterFailure(before, error),
    )
    found.uses = before?.uses ?? 0
    if (before && found.addresses.length === 0) this.#scheduleEarlyRecheck(found, before)
    this.#cache.set(name, found)
    if (found.error) throw found.error
    return found
  }

  /**
   * Docker removes a container's name while it restarts. So a name that has disappeared before its TTL is
   * queried every second, until its addresses would have expired.
   */
  #scheduleEarlyRecheck(missing: ResolvedHost, { expiresAt }: ResolvedHost): void {
    const now = this.#options.clock.monotonic()
    if (now >= expiresAt) return
    missing.until = Math.min(missing.until, now + reresolveMs)
    missing.expiresAt = expiresAt
  }

  #afterFailure(before: ResolvedHost | undefined, error: unknown): ResolvedHost {
    const { clock, errorMs = 0 } = this.#options
    const now = clock.monotonic()
    this.counters.add('dnsFailed', 1)
    if (!before || now >= this.#usableUntil(before)) return { ...this.#noHost(errorMs), error }
    const until = Math.min(now + Math.max(errorMs, reresolveMs), this.#usableUntil(before))
    return { ...before, until, failedAt: now }
  }

  /**
   * Returns the first of `names` with addresses. As in glibc, the failing server of one domain does not hide
   * the names after it. Once an answer is late, all remaining names are queried concurrently, so that their
   * time-outs do not add up.
   */
  async #lookUpFirst(names: readonly string[], expectsIpv6: boolean): Promise<ResolvedHost> {
    const { clock, notFoundMs = notFoundMsDefault } = this.#options
    const failures: unknown[] = []
    const queries = new Map<string, Promise<ResolvedHost | undefined>>()
    const query = (name: string) => {
      const answer =
        queries.get(name) ?? this.#records(name, expectsIpv6).catch((error) => void failures.push(error))
      queries.set(name, answer)
      return answer
    }
    const timer = names.length > 1 ? clock.after(briefWaitMs, () => names.forEach(query)) : undefined
    try {
      for (const name of names) {
        const found = await query(name)
        if (found) return found
      }
    } finally {
      timer?.cancel()
    }
    if (failures.length > 0) throw failures[0]
    return this.#noHost(notFoundMs)
  }

  #noHost(keptMs: number): ResolvedHost {
    const until = this.#options.clock.monotonic() + keptMs
    return { addresses: [], until, expiresAt: until, uses: 0 }
  }

  /** Returns undefined if the name does not exist or has no address. */
  async #records(name: string, expectsIpv6: boolean): Promise<ResolvedHost | undefined> {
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
      if (expectsIpv6) await Promise.race([added, this.#options.clock.sleep(otherFamilyMs)])
      return cached
    }
    const records = await ipv6
    // IPv4 addresses may exist, but their lookup failed.
    if (records.length === 0 && failure) throw failure
    return records.length > 0 ? this.#hostOf(name, records) : undefined
  }

  #hostOf(name: string, records: readonly DnsRecord[]): ResolvedHost {
    const ttlMs = Math.min(
      this.#servers.isDocker ? dockerTtlMsMax : ttlMsMax,
      ...records.map(({ ttl }) => ttl * 1000),
    )
    const { clock, validMs = ttlMs } = this.#options
    const until = clock.monotonic() + validMs
    return { name, addresses: records.map(toAddress), until, expiresAt: until, uses: 0 }
  }

  async #recordsOf(name: string, family: 4 | 6): Promise<DnsRecord[]> {
    const records = await this.#servers
      .query((resolver) => resolver[`resolve${family}`](name, { ttl: true }))
      .catch(noneIfAbsent)
    return records.map((record) => ({ ...record, family }))
  }

  async #readFiles(): Promise<Files> {
    const { clock, hostsFile = '/etc/hosts', resolvFile = '/etc/resolv.conf' } = this.#options
    const before = this.#files
    if (before && clock.monotonic() - before.readAt < filesMs) return before
    const contents = await Promise.all([readFileOrEmpty(hostsFile), readFileOrEmpty(resolvFile)]).catch(
      () => undefined,
    )
    if (!contents && before) return before
    const [hosts, resolv] = contents ?? ['', '']
    // A resolver reads resolv.conf only when it is created.
    if (before && before.resolv !== resolv) this.#servers = this.#newServers()
    this.#files = {
      hosts: parseHosts(hosts),
      search: parseSearch(resolv),
      resolv,
      readAt: clock.monotonic(),
    }
    return this.#files
  }

  #newServers(): NameServers {
    const { servers, timeoutMs = 2000 } = this.#options
    return new NameServers(servers, timeoutMs)
  }
}

/** Adapts a function that finds one or more addresses to the option `lookup` of `net.connect`. */
export function lookupBy(resolve: (host: string) => Promise<readonly LookupAddress[]>): LookupFunction {
  return (host, { all }, done) => {
    const onResolved = (addresses: readonly LookupAddress[]) => {
      const [first] = addresses as [LookupAddress]
      if (all) done(null, [...addresses])
      else done(null, first.address, first.family)
    }
    resolve(host).then(onResolved, (error) => done(error, ''))
  }
}

/** Returns the addresses of names that are never sent to a name server: RFC 6761, 6.3, and the hosts file. */
function localAddresses(name: string, hosts: Hosts): readonly LookupAddress[] | undefined {
  const undotted = name.replace(/\.$/, '')
  const isLocal = undotted === 'localhost' || undotted.endsWith('.localhost')
  return isLocal ? loopback : hosts.get(undotted)
}

function noneIfAbsent(error: unknown): [] {
  if (isNotFoundAnswer(error)) return []
  throw error
}

function toAddress({ address, family }: DnsRecord): LookupAddress {
  return { address, family }
}

/** Returns '' for an unreadable file. Rejects if no file descriptor is left. */
function readFileOrEmpty(path: string): Promise<string> {
  return readFile(path, 'utf8').catch((error) => {
    if (isOutOfFiles(error)) throw error
    return ''
  })
}

function notFound(host: string): Error {
  return Object.assign(new Error(`${host} has no address`), { code: 'ENOTFOUND' })
}
