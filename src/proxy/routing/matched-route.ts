// The match of a request to a route, or to none where requests without a match belong to routes.

import { forwardedScheme, type Scheme } from '../../base/http/forwarded-proto.ts'
import type { View } from '../../catalog/catalog.ts'
import type { ConsumerRow, NamedRow, ServiceRow, Unchecked } from '../../model/entity-rows.ts'
import type { GroupFinder } from '../../plugins/api/plugin.ts'
import type { PeerTrust } from '../http/client-address.ts'
import { headerFlags } from '../http/field-names.ts'
import { clientHeaders, notForUpstream } from '../http/header-forwarding.ts'
import type { GatewayResponse } from '../http/request.ts'
import type { Upstream } from '../http/upstream.ts'
import type { Dialect, Match, OpenOptions, RoutedRequest } from '../pipeline/match.ts'
import type { Chain, PluginStep } from '../pipeline/plugin-chains.ts'
import { ProxyRequest } from '../pipeline/proxy-request.ts'
import { claims } from './dialect/forwarded-headers.ts'
import type { RoutePlan } from './plans/route-plan.ts'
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

  /**
   * @param found  null if no route matches
   * @param path   as the route matched it
   * @param id     of the request
   */
  constructor(
    plan: RoutePlan,
    found: RouteMatch | null,
    path: string,
    id: string,
    answer: GatewayResponse | undefined,
    plans: RoutePlans,
    dialect: Dialect,
  ) {
    this.answer = answer
    this.dialect = dialect
    this.#plan = plan
    this.#found = found
    this.#path = path
    this.#id = id
    this.#plans = plans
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

  upstreamOf({ service: own, serviceChanges, targetPort, substitute }: ProxyRequest): Upstream | undefined {
    const service = own ?? (substitute && blankService)
    const { upstream, certificate, authorities } = this.#plan
    if (!service || !serviceChanges) return upstream
    const changed = serviceUpstream(changedService(service, serviceChanges), certificate, authorities)
    return targetPort === undefined ? changed : { ...changed, targetPort }
  }

  presentUpstreamOf({ service, serviceChanges = {} }: ProxyRequest, old: Upstream): Upstream | undefined {
    const present = service && this.#plans.serviceById(service.id)
    if (!present) return undefined
    if (present === service || serviceChanges.host !== undefined) return old
    // The request's path is made for the old servers, and so is a port that a plugin has chosen.
    const fits = present.protocol === service.protocol && present.path === service.path
    if (fits && serviceChanges.port === undefined)
      return this.#plans.upstreamOf(changedService(present, serviceChanges))
    return present.host === service.host ? old : undefined
  }

  isSame(other: Match | null): boolean {
    return other instanceof MatchedRoute && other.#plan === this.#plan
  }

  /** Of requests that are answered here, only plugins for all requests see anything. */
  plugins(): Chain {
    return this.answer ? this.#plans.planOf(undefined).chain : this.#plan.chain
  }

  consumerPlugins(view: View, consumer: Unchecked<ConsumerRow>): Chain | Promise<Chain> {
    return this.#plans.chainForConsumer(view, consumer, this.#plan)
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
      headers: clientHeaders(incoming, peerTrust, claims, dropped),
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

/** Stands for the match while the phase `rewrite` can still change which route matches. */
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

/** Stands for the match of an invalid head. Global plugins see only its response and its log record. */
export class RefusedMatch extends MatchedRoute {
  override get rewrites(): readonly PluginStep[] {
    return []
  }
}

/** Gives the defaults of a service to the destinations of a route that has none. */
const blankService = {} as ServiceRow

const noRow: Partial<NamedRow> = {}

/** `forwardedHeaders` decides on `TE`. */
const dropped = (notForUpstream | headerFlags.oddName) & ~headerFlags.te

/** Returns the scheme of the client's connection to the gateway, or to a trusted proxy before it. */
export function schemeOf({ incoming, headers }: RoutedRequest, peerTrust: PeerTrust): Scheme {
  const own = incoming.encrypted ? 'https' : 'http'
  return (peerTrust?.(incoming) ? forwardedScheme(headers) : undefined) ?? own
}
