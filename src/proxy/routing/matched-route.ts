// A request's match with a route. It also represents "no route matched", unless unmatched requests are
// handled as in Kong 0.8.

import { forwardedScheme, type Scheme } from '../../base/http/forwarded-proto.ts'
import type { View } from '../../catalog/catalog.ts'
import type { ConsumerRow, NamedRow, ServiceRow, Unchecked } from '../../model/entity-rows.ts'
import { andThen, type GroupFinder } from '../../plugins/api/plugin.ts'
import type { PeerTrust } from '../http/client-address.ts'
import { headerFlags } from '../http/field-names.ts'
import { clientHeaders, notForUpstream } from '../http/header-forwarding.ts'
import type { GatewayResponse } from '../http/request.ts'
import type { Upstream } from '../http/upstream.ts'
import type { Dialect, Match, OpenOptions, RoutedRequest } from '../pipeline/match.ts'
import type { Chain, PluginStep } from '../pipeline/plugin-chains.ts'
import { ProxyRequest } from '../pipeline/proxy-request.ts'
import { proxyAssertedFlags } from './dialect/forwarded-headers.ts'
import type { GuardCheck } from './guard-check.ts'
import type { ChainOf, RoutePlan } from './plans/route-plan.ts'
import type { RoutePlans } from './plans/route-plans.ts'
import { changedService, serviceUpstream } from './plans/service-upstream.ts'
import { upstreamHost, upstreamPath } from './plans/upstream-request.ts'
import type { RouteMatch } from './router/route-index.ts'

export class MatchedRoute implements Match {
  readonly answer: GatewayResponse | undefined
  readonly dialect: Dialect
  readonly #plan: RoutePlan
  readonly #found: RouteMatch | null
  readonly #path: string
  readonly #id: string
  readonly #plans: RoutePlans
  readonly #guards: GuardCheck | undefined

  /**
   * @param found  null if no route matches
   * @param path   the normalized path that was matched
   * @param id     the request id
   * @param guards  checks a request that has a route
   */
  constructor(
    plan: RoutePlan,
    found: RouteMatch | null,
    path: string,
    id: string,
    answer: GatewayResponse | undefined,
    plans: RoutePlans,
    dialect: Dialect,
    guards?: GuardCheck,
  ) {
    this.answer = answer
    this.dialect = dialect
    this.#plan = plan
    this.#found = found
    this.#path = path
    this.#id = id
    this.#plans = plans
    this.#guards = guards
  }

  get subject(): Partial<NamedRow> {
    return this.#plan.route ?? noRow
  }

  get preservesHost(): boolean {
    return this.#plan.route?.preserve_host === true
  }

  get upstreamHost(): string | undefined {
    return this.#plan.upstream?.host
  }

  get buffersRequest(): boolean {
    return this.#plan.route?.request_buffering !== false
  }

  get buffersResponse(): boolean {
    return this.#plan.route?.response_buffering !== false
  }

  get hasVariants(): boolean {
    return this.#plan.hasVariants
  }

  get groups(): GroupFinder {
    return this.#plans.groups
  }

  get rewrites(): readonly PluginStep[] {
    return this.#plan.rewrites
  }

  get earlyRewrites(): readonly PluginStep[] {
    return this.#plan.earlyRewrites
  }

  upstreamOf({
    service: routeService,
    serviceChanges,
    targetPort,
    substitute,
  }: ProxyRequest): Upstream | undefined {
    const service = routeService ?? (substitute && emptyService)
    const { upstream, certificate, authorities } = this.#plan
    if (!service || !serviceChanges) return upstream
    const changed = serviceUpstream(changedService(service, serviceChanges), certificate, authorities)
    return targetPort === undefined ? changed : { ...changed, targetPort }
  }

  currentUpstreamOf({ service, serviceChanges = {} }: ProxyRequest, old: Upstream): Upstream | undefined {
    const current = service && this.#plans.serviceById(service.id)
    if (!current) return undefined
    if (current === service || serviceChanges.host !== undefined) return old
    // The request's path was built for the old servers, and so was a port that a plugin has chosen.
    const isCompatible = current.protocol === service.protocol && current.path === service.path
    if (isCompatible && serviceChanges.port === undefined)
      return this.#plans.upstreamOf(changedService(current, serviceChanges))
    return current.host === service.host ? old : undefined
  }

  isSame(other: Match | null): boolean {
    if (!(other instanceof MatchedRoute) || other.#plan !== this.#plan) return false
    // Another route may have gained a guard.
    return !other.#found || !this.#guards?.findGuarded(other.#found)
  }

  /** If the router itself responds to the request, only global plugins run. */
  plugins(): Chain {
    return this.answer ? this.#plans.planOf(undefined).chain : this.#plan.chain
  }

  consumerPlugins(view: View, consumer: Unchecked<ConsumerRow>): Chain | Promise<Chain> {
    return andThen(this.#plans.chainsForConsumer(view, consumer), (chainOf) => {
      const chain = chainOf(this.#plan)
      return chain === this.#plan.chain ? chain : (this.verify(chainOf)?.then(() => chain) ?? chain)
    })
  }

  verify(chainOf?: ChainOf): Promise<void> | undefined {
    return this.#found ? this.#guards?.verify(this.#found, chainOf) : undefined
  }

  open(
    request: RoutedRequest,
    clientAddress: string,
    { peerTrust, heldBytesMax }: OpenOptions,
  ): ProxyRequest {
    const { incoming, target } = request
    const { route, service, upstream, api } = this.#plan
    const forwarded = this.#found && upstreamPath(this.#found, this.#path, service?.path ?? undefined)
    return new ProxyRequest({
      incoming,
      target,
      clientAddress,
      scheme: schemeOf(request, peerTrust),
      port: undefined,
      api,
      route,
      service,
      id: this.#id,
      headers: clientHeaders(incoming, peerTrust, proxyAssertedFlags, droppedFlags),
      host: upstreamHost(
        route,
        (request.rewritten ?? request).headers.get('host'),
        upstream?.authority ?? '',
      ),
      path: forwarded?.path ?? target.path,
      matchedPath: this.#path,
      routePath: this.#found ? route?.paths?.[this.#found.candidate.rank] : undefined,
      prefix: forwarded?.prefix,
      captures: this.#found?.captures,
      query: target.query,
      heldBytesMax,
    })
  }
}

/** A placeholder match, used while the phase `rewrite` can still change which route matches. */
export class ProvisionalMatch extends MatchedRoute {
  readonly isProvisional = true
  readonly #rewrites: readonly PluginStep[]

  constructor(path: string, id: string, answer: GatewayResponse, plans: RoutePlans, dialect: Dialect) {
    const plan = plans.planOf(undefined)
    super(plan, null, path, id, answer, plans, dialect)
    this.#rewrites = plan.earlyRewrites
  }

  override get rewrites(): readonly PluginStep[] {
    return this.#rewrites
  }
}

/**
 * A placeholder match for a request that was rejected for its head or its client certificate. Global plugins
 * see only its response and its log record.
 */
export class RejectedMatch extends MatchedRoute {
  override get rewrites(): readonly PluginStep[] {
    return []
  }
}

/** Provides the service defaults when a plugin supplies the destination for a route without a service. */
const emptyService = {} as ServiceRow

const noRow: Partial<NamedRow> = {}

/** `forwardedHeaders` decides on `TE`. */
const droppedFlags = (notForUpstream | headerFlags.oddName) & ~headerFlags.te

/** Returns the scheme of the client's connection to the gateway, or to a trusted proxy before it. */
export function schemeOf({ incoming, headers }: RoutedRequest, peerTrust: PeerTrust): Scheme {
  const listenerScheme = incoming.encrypted ? 'https' : 'http'
  return (peerTrust?.(incoming) ? forwardedScheme(headers) : undefined) ?? listenerScheme
}
