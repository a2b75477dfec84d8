// Sends requests over HTTP/1.1, and over HTTP/2 to gRPC servers, with a pool of connections for each
// upstream. It also opens the connections of stream routes, which share the resolver, the balancers and the
// retries with requests.

import { isIP } from 'node:net'
import QuickLRU from 'quick-lru'
import type { Clock, Timer } from '../../base/clock.ts'
import { InFlight } from '../../base/in-flight.ts'
import { type Address, formatAddress } from '../../base/net/address.ts'
import { systemRandom } from '../../base/random.ts'
import type { Deadline } from '../../base/threads/deadline.ts'
import { type Memory, unlimitedMemory } from '../../base/threads/memory-budget.ts'
import { WriteBatch } from '../../base/write-batch.ts'
import type { Balancer } from '../balancing/balancer.ts'
import type { Balancing } from '../balancing/balancing.ts'
import { type HashedRequest, hashValue } from '../balancing/hash-value.ts'
import { type NamedService, SrvHosts } from '../balancing/srv-hosts.ts'
import { heldBytesMaxDefault } from '../http/buffered-body.ts'
import { Headers } from '../http/headers.ts'
import type { Upstream } from '../http/upstream.ts'
import { ProxyCounters } from '../stats/proxy-counters.ts'
import { AddressRotation } from './address-rotation.ts'
import { Attempts, type AttemptsContext } from './attempts.ts'
import { canConnect } from './can-connect.ts'
import type { Connector, CreateAttempt } from './connector.ts'
import { avoidAddresses, type Endpoint, siteOf } from './endpoint.ts'
import { type ExchangeContext, HttpExchange } from './exchange.ts'
import { HostResolver } from './host-resolver.ts'
import { Http2Exchange, type Http2ExchangeContext } from './http2-exchange.ts'
import { Http2Pool } from './http2-pool.ts'
import { LateResponses } from './late-responses.ts'
import type {
  Exchange,
  FailureReceiver,
  Outbound,
  OutboundRequest,
  ResponseReceiver,
  StreamExchange,
  StreamReceiver,
  StreamRequest,
  TargetPreview,
} from './outbound.ts'
import { Pool } from './pool.ts'
import type { RetryBudget } from './retry-budget.ts'
import { defaultRetryRules, type RetryRules } from './retry-rules.ts'
import { StreamAttempt } from './stream-attempt.ts'
import { TargetUpstreams } from './target-upstreams.ts'
import { defaultTimeouts, sweepMs, sweepMsMax, type Timeouts } from './timeouts.ts'
import type { AttemptOwner, UpstreamAttempt } from './upstream-attempt.ts'
import type { UpstreamTlsContext } from './upstream-tls-context.ts'
import { UpstreamTraits } from './upstream-traits.ts'

export interface HttpOutboundOptions {
  readonly clock: Clock
  readonly timeouts?: Partial<Timeouts>
  /** The backing array of `ProxyCounters`. Default: a private array. */
  readonly counters?: Float64Array
  /** Default: a separate batch for this instance. */
  readonly writes?: WriteBatch
  /** Default: a separate resolver for this instance. */
  readonly resolver?: HostResolver
  /** Default: no upstream has several targets. */
  readonly balancing?: Pick<Balancing, 'find'> | undefined
  /**
   * After this deadline, the node's list of targets may be stale, so no requests are sent to targets.
   * Undefined: no deadline.
   */
  readonly freshness: Deadline | undefined
  /** Undefined: each request gets all `retries` of its service. */
  readonly retryBudget: RetryBudget | undefined
  /** Default: requests are sent again after errors and timeouts. */
  readonly retryRules?: RetryRules
  readonly tlsContext: UpstreamTlsContext
  /** Default: unlimited. */
  readonly memory?: Memory | undefined
  /**
   * The maximum number of connections to one upstream. Each takes a socket on both sides, and an address has
   * about 28,000 ports. Default 4096: further requests wait, and get 503 after the connect timeout.
   */
  readonly socketsMax?: number
  /**
   * Requests after which a connection is replaced, so that they reach all servers behind one address. Default
   * 10,000.
   */
  readonly requestsMax?: number
  /**
   * Idle connections that this thread keeps, since each takes a file descriptor of the process. Connections
   * in use do not count: a service that hangs would otherwise take the keep-alive connections away from all
   * other services. Default 8,192.
   */
  readonly keptMax?: number
  /**
   * The maximum number of sites (distinct TLS server names, see endpoint.ts) with idle connections. Above it,
   * a connection closes after its response, because clients choose the names if an API matches any host.
   * Default 1,000.
   */
  readonly sitesMax?: number
  /**
   * Maximum idle time. A longer time saves handshakes, but more connections turn out to have been closed by
   * the upstream. Default 30,000.
   */
  readonly idleMs?: number
  /**
   * Age at which a connection to a gRPC server is replaced, so that calls reach all servers behind one
   * address even at low traffic. A lower value needs more handshakes. Default 60,000.
   */
  readonly ageMs?: number
  /** Bytes that gRPC servers may send to this thread before clients read them. Default 128 MiB. */
  readonly windowBytesMax?: number
  /** The setting `proxy.held_body_max`. Default 8 MiB. */
  readonly heldBytesMax?: number | undefined
  /** The setting `proxy.upload_pause`, or Infinity. Default 10,000. */
  readonly uploadPauseMs?: number
}

interface OutboundContext extends AttemptsContext {
  readonly http: ExchangeContext
  readonly http2: Http2ExchangeContext
}

interface PoolEntry {
  readonly key: string
  readonly pool: Pool | Http2Pool
  readonly sweepMs: number
  /** Time of the next sweep. */
  sweepAt: number
}

/** The maximum number of `AddressRotation`s, one for each host and port. Each takes a few hundred bytes. */
const rotationsMax = 10_000

export class HttpOutbound implements Outbound, Connector {
  readonly #options: HttpOutboundOptions
  readonly #resolver: HostResolver
  readonly #srvHosts: SrvHosts
  readonly #tlsContext: UpstreamTlsContext
  readonly #context: OutboundContext
  /** Keyed by everything that requests must have in common to share connections. */
  readonly #pools = new Map<string, PoolEntry>()
  /** Pools by upstream, which saves building the key for each request. */
  #poolByUpstream = new WeakMap<Upstream, Pool | Http2Pool>()
  readonly #traits = new WeakMap<Upstream, UpstreamTraits>()
  /** By host and port. A rotation outlives its pools, which are removed whenever they have no connection. */
  readonly #rotations = new QuickLRU<string, AddressRotation>({ maxSize: rotationsMax })
  /** Number of pools with their own TLS server name (see `siteOf`). */
  #sites = 0
  #isStopped = false
  /** Time of the last sweep. */
  #now: number
  #sweepTimer: Timer | undefined
  /** The delay of the currently scheduled sweep. */
  #sweepMs = sweepMsMax

  constructor(options: HttpOutboundOptions) {
    const { clock, heldBytesMax = heldBytesMaxDefault, uploadPauseMs = 10_000 } = options
    const timeouts = { ...defaultTimeouts, ...options.timeouts }
    this.#options = options
    this.#resolver = options.resolver ?? new HostResolver({ clock })
    this.#srvHosts = new SrvHosts({
      resolver: this.#resolver,
      canConnect: (service) => canConnect(service, this.#resolver.lookup),
      clock,
      random: systemRandom,
    })
    this.#tlsContext = options.tlsContext
    this.#now = clock.monotonic()
    const counters = new ProxyCounters(options.counters)
    this.#context = {
      timeouts,
      counters,
      readAhead: { clock, heldBytesMax, ms: uploadPauseMs },
      retryBudget: options.retryBudget,
      memory: options.memory,
      retryRules: options.retryRules ?? defaultRetryRules,
      freshness: options.freshness,
      http: {
        clock,
        heldBytesMax,
        counters,
        writes: options.writes ?? new WriteBatch(clock),
        lateResponses: new LateResponses({
          outbound: this,
          clock,
          memory: options.memory ?? unlimitedMemory,
        }),
        // Closing idle connections frees descriptors for the whole process.
        onExhausted: () => this.#closeIdle(),
      },
      http2: { open: new InFlight() },
      balancing: {
        find: (service) => options.balancing?.find(service.host) ?? this.#srvHosts.find(service),
        findUpstream: (name) => options.balancing?.find(name),
        lookUpRecords: (service, hasAddress) => this.#srvHosts.lookUp(service, hasAddress),
        upstreams: new TargetUpstreams(),
        clock,
        random: systemRandom,
      },
      createAttempt: (owner) => this.#createExchange(owner),
      isReresolving: (upstream) => this.#rotations.get(formatAddress(upstream))?.isReresolving === true,
      tlsError: (service) => this.#tlsContext.forService(service).certificateError,
    }
  }

  send(request: OutboundRequest, receiver: ResponseReceiver): Exchange {
    const attempts = new Attempts(this.#context, request, receiver)
    attempts.start()
    return attempts
  }

  connect(request: StreamRequest, receiver: StreamReceiver): StreamExchange {
    const { http } = this.#context
    return this.connectWith(
      request,
      receiver,
      (endpoint, owner) => new StreamAttempt(http, endpoint, owner, request.proxyHeader),
    )
  }

  connectWith<Receiver extends FailureReceiver>(
    request: StreamRequest,
    receiver: Receiver,
    create: CreateAttempt<Receiver>,
  ): StreamExchange {
    const createAttempt = (owner: AttemptOwner<Receiver>) => create(this.#streamEndpointOf(owner), owner)
    const attempts = new Attempts({ ...this.#context, createAttempt }, asConnectRequest(request), receiver)
    attempts.start()
    return attempts
  }

  previewTargets(upstream: Upstream, origin: HashedRequest): TargetPreview | undefined {
    const { balancing } = this.#context
    const balancer = upstream.service && balancing.find(upstream)
    if (!balancer) return undefined
    const { settings, addresses, preferredZone } = balancer
    const target = balancer.choose([], hashValue(origin, settings))
    return {
      next: target && balancing.upstreams.find(target, upstream, settings).upstream,
      unusable: settings.unusable,
      targets: addresses.map(({ address: host, port, state, isStandby, zone }) => ({
        address: formatAddress({ host, port }),
        isHealthy: state.isAvailable,
        ...(isStandby && { isStandby }),
        ...(zone && { zone, isNear: zone === preferredZone }),
      })),
    }
  }

  upstreamNamed(name: string): Balancer | undefined {
    return this.#context.balancing.findUpstream(name)
  }

  async addressesOf(service: NamedService): Promise<readonly Address[]> {
    const { host, port } = service
    const balancer = this.#options.balancing?.find(host) ?? this.#srvHosts.find(service)
    if (balancer) return balancer.addresses.map(({ address, port }) => ({ host: address, port }))
    if (isIP(host)) return [service]
    const found = await this.#resolver.resolve(host).catch(() => [])
    return found.map(({ address }) => ({ host: address, port }))
  }

  stop(): void {
    // Connections in use close when they are released.
    this.#isStopped = true
    this.#srvHosts.stop()
    this.#closeIdle()
  }

  /** Closes the connections that no client waits for. */
  #closeIdle(): void {
    this.#context.http.lateResponses.closeAll()
    for (const { pool } of this.#pools.values()) pool.closeIdle()
  }

  #createExchange(owner: AttemptOwner): UpstreamAttempt {
    const { http, http2 } = this.#context
    const pool = this.#choosePool(owner.request)
    return pool instanceof Http2Pool
      ? new Http2Exchange(http2, pool, owner)
      : new HttpExchange(http, pool, owner)
  }

  #streamEndpointOf({ request, failed }: AttemptOwner<unknown>): Endpoint {
    const { upstream } = request
    const tlsContext = upstream.encrypted ? this.#tlsContext.forService(upstream.service) : this.#tlsContext
    return avoidAddresses(this.#endpointOf(upstream, siteOf(request), tlsContext), failed)
  }

  #endpointOf(upstream: Upstream, site: string | undefined, tlsContext: UpstreamTlsContext): Endpoint {
    const rotation = upstream.target || isIP(upstream.host) !== 0 ? undefined : this.#rotationOf(upstream)
    const { memory = unlimitedMemory } = this.#options
    return { upstream, site, tlsContext, memory, rotation, lookup: (rotation ?? this.#resolver).lookup }
  }

  #rotationOf(upstream: Upstream): AddressRotation {
    const key = formatAddress(upstream)
    const rotation =
      this.#rotations.get(key) ?? new AddressRotation(upstream.host, this.#resolver, this.#options.clock)
    this.#rotations.set(key, rotation)
    return rotation
  }

  #choosePool(request: OutboundRequest): Pool | Http2Pool {
    const site = siteOf(request)
    const cached = site === undefined ? this.#poolByUpstream.get(request.upstream) : undefined
    return cached ?? this.#findPool(request.upstream, site)
  }

  #findPool(upstream: Upstream, site: string | undefined): Pool | Http2Pool {
    const { isGrpc, encrypted, host, port, service, target } = upstream
    const timeouts = service ?? this.#context.timeouts
    const tlsContext = encrypted ? this.#tlsContext.forService(service) : this.#tlsContext
    const ms = sweepMs(timeouts)
    if (!this.#sweepTimer || ms < this.#sweepMs) this.#scheduleSweep(ms)
    // Calls to a gRPC server share connections, so they must also share the connect timeout.
    const connectMs = isGrpc ? timeouts.connectMs : undefined
    const key = [isGrpc, encrypted, host, port, site, tlsContext.key, ms, connectMs, target?.id].join(' ')
    let entry = this.#pools.get(key)
    if (!entry) {
      const pool = this.#createPool(upstream, site, tlsContext)
      entry = { key, pool, sweepMs: ms, sweepAt: this.#now + ms }
      this.#pools.set(key, entry)
    }
    if (site === undefined) this.#poolByUpstream.set(upstream, entry.pool)
    return entry.pool
  }

  #createPool(
    upstream: Upstream,
    site: string | undefined,
    tlsContext: UpstreamTlsContext,
  ): Pool | Http2Pool {
    const { clock, socketsMax = 4096, keptMax = 8192, sitesMax = 1000 } = this.#options
    const { idleMs = 30_000, ageMs = 60_000, requestsMax = 10_000 } = this.#options
    const { timeouts, http, http2 } = this.#context
    const { counters } = http
    if (site !== undefined) this.#sites++
    const common = {
      ...this.#endpointOf(upstream, site, tlsContext),
      socketsMax,
      requestsMax,
      now: () => this.#now,
      counters,
      idleMs,
      mayKeep: () =>
        !this.#isStopped &&
        (site === undefined || this.#sites <= sitesMax) &&
        counters.get('upstreamOpen') - counters.get('upstreamInUse') <= keptMax,
      exactNow: () => clock.monotonic(),
    }
    if (upstream.isGrpc) {
      const { connectMs } = upstream.service ?? timeouts
      const limits = { connectMs, ageMs, windowBytesMax: this.#options.windowBytesMax }
      return new Http2Pool({ ...common, ...limits, requests: http2.open, writes: http.writes })
    }
    const traits = this.#traits.get(upstream) ?? new UpstreamTraits()
    this.#traits.set(upstream, traits)
    return new Pool({ ...common, clock, traits })
  }

  /**
   * Schedules the next sweep, which checks all timeouts. One timer for all requests and connections costs
   * less than a timer for each.
   */
  #scheduleSweep(ms: number): void {
    const { clock } = this.#options
    this.#sweepTimer?.cancel()
    this.#sweepMs = ms
    this.#now = clock.monotonic()
    this.#sweepTimer = clock.after(ms, () => {
      this.#sweepTimer = undefined
      this.#now = clock.monotonic()
      this.#sweep()
    })
  }

  /** Sweeps each pool as often as its upstreams' timeouts need. */
  #sweep(): void {
    const due: PoolEntry[] = []
    for (const entry of this.#pools.values()) if (entry.sweepAt <= this.#now) due.push(entry)
    if (due.some(({ pool }) => pool instanceof Http2Pool))
      for (const exchange of this.#context.http2.open) exchange.checkTimeouts(this.#now)
    for (const entry of due) {
      // Timers can be early by a millisecond.
      entry.sweepAt = this.#now + entry.sweepMs - 1
      entry.pool.sweep(this.#now)
      if (entry.pool.isEmpty) this.#removePool(entry)
    }
    let shortestMs = sweepMsMax
    for (const { sweepMs } of this.#pools.values()) shortestMs = Math.min(shortestMs, sweepMs)
    if (this.#pools.size > 0) this.#scheduleSweep(shortestMs)
  }

  #removePool({ key, pool }: PoolEntry): void {
    this.#pools.delete(key)
    if (pool.site !== undefined) this.#sites--
    // Clear the cache, so that this pool's upstreams find its replacement by key.
    this.#poolByUpstream = new WeakMap()
  }
}

/**
 * Presents a TCP connection to the balancer and the retry logic as a request that only has a client address.
 */
export function asConnectRequest(request: StreamRequest): OutboundRequest {
  const { clientAddress } = request
  const headers = new Headers()
  const incoming = { headers, target: '' }
  const origin = { clientAddress, consumer: null, credential: null, incoming, headers, query: undefined }
  return {
    ...request,
    method: 'CONNECT',
    target: '',
    headers,
    body: null,
    trailers: () => [],
    upgrade: null,
    origin,
  }
}
