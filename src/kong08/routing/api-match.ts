// The match of a request to an API, and the request that its plugins see (docs/reference/kong-0.8.md).

import { forwardedScheme, type Scheme } from '../../base/http/forwarded-proto.ts'
import type { Row } from '../../base/json.ts'
import { isSealed } from '../../base/sealed-row.ts'
import type { View } from '../../catalog/catalog.ts'
import type { NamedRow } from '../../model/entity-rows.ts'
import { findDamaged } from '../../proxy/http/damaged-rows.ts'
import { headerFlags } from '../../proxy/http/field-names.ts'
import { clientHeaders, notForUpstream } from '../../proxy/http/header-forwarding.ts'
import type { Headers } from '../../proxy/http/headers.ts'
import type { GatewayResponse } from '../../proxy/http/request.ts'
import type { Upstream } from '../../proxy/http/upstream.ts'
import { defaultPorts } from '../../proxy/pipeline/log-record.ts'
import type {
  Dialect,
  Exactness,
  Kong08Match,
  Match,
  OpenOptions,
  RoutedRequest,
} from '../../proxy/pipeline/match.ts'
import { type Chain, emptyChain } from '../../proxy/pipeline/plugin-chains.ts'
import { ProxyRequest } from '../../proxy/pipeline/proxy-request.ts'
import type { ApiPlugins } from './api-plugins.ts'
import { type FoundApi, withoutPort } from './router.ts'
import { isStripped, upstreamOf, upstreamPath } from './upstream-path.ts'

export class ApiMatch implements Kong08Match {
  readonly subject: NamedRow & Row
  /** A response that the router has decided on. If it is set, no plugin runs. */
  readonly answer: GatewayResponse | undefined
  readonly dialect: Dialect
  readonly #found: FoundApi
  readonly #plugins: ApiPlugins

  constructor(found: FoundApi, plugins: ApiPlugins, dialect: Dialect, answer?: GatewayResponse) {
    this.answer = answer
    this.subject = found.api as NamedRow
    this.dialect = dialect
    this.#found = found
    this.#plugins = plugins
  }

  get preservesHost(): boolean {
    return this.subject.preserve_host === true
  }

  get exactness(): Exactness {
    const { by, api } = this.#found
    const path = by === 'path' ? String(api.request_path) : '/'
    return {
      host: by === 'host' ? 2 : by === 'wildcard' ? 1 : 0,
      pathLength: path === '/' ? 0 : path.length,
    }
  }

  upstreamOf({ api }: ProxyRequest): Upstream | undefined {
    return upstreamOf(api)
  }

  isSame(other: Match | null): boolean {
    return other?.subject === this.subject
  }

  plugins(view: View): Chain | Promise<Chain> {
    if (this.answer) return emptyChain
    if (!isSealed(this.subject.upstream_url)) return this.#plugins.chainFor(view, this.subject)
    return { steps: [], unusable: findDamaged('api', this.subject, 'upstream_url') }
  }

  consumerPlugins(view: View, consumer: Row, general: Chain): Chain | Promise<Chain> {
    return this.#plugins.chainForConsumer(view, this.subject, consumer, general)
  }

  open({ incoming, target }: RoutedRequest, clientAddress: string, options: OpenOptions): ProxyRequest {
    const { peerTrust, heldBytesMax } = options
    const { api, by, host } = this.#found
    const headers = clientHeaders(
      incoming,
      peerTrust,
      peerTrust ? trustedProxyHeaderFlags : headerFlags.trustedProxyOnly,
      droppedHeaderFlags,
    )
    const connectionScheme = incoming.encrypted ? 'https' : 'http'
    const scheme = (peerTrust && forwardedScheme(headers)) ?? connectionScheme
    const sentHost = target.authority ?? headers.get('host')
    if (host !== undefined) headers.set('X-Forwarded-Host', host)
    if (isStripped(this.#found)) headers.set('X-Forwarded-Prefix', String(api.request_path))
    return new ProxyRequest({
      incoming,
      clientAddress,
      scheme,
      port: by !== 'path' || this.preservesHost ? portIn(sentHost, scheme) : undefined,
      api,
      headers,
      host: hostFor(this.#found, sentHost, headers),
      path: upstreamPath(this.#found, target.path),
      query: target.query,
      heldBytesMax,
    })
  }
}

const droppedHeaderFlags = notForUpstream | headerFlags.forwardedPrefix
/** Without trusted proxies, plugins can still be configured to use X-Forwarded-Proto. */
const trustedProxyHeaderFlags = headerFlags.trustedProxyOnly | headerFlags.forwardedProto

/**
 * Returns the upstream's own host, or with `preserve_host` the one that matched, else the one received.
 * It is spelled as received.
 */
function hostFor({ api, by, host }: FoundApi, sentHost: string | undefined, headers: Headers): string {
  const upstreamHost = upstreamOf(api)?.authority ?? ''
  if (api.preserve_host !== true) return upstreamHost
  if (by !== 'host' || host === undefined) return sentHost ?? upstreamHost
  return (
    [sentHost ?? '', ...headers.all('x-host-override')]
      .find((value) => withoutPort(value) === host)
      ?.trim() ?? host
  )
}

function portIn(host: string | undefined, scheme: Scheme): string {
  if (!host?.includes(':')) return defaultPorts[scheme]
  return /:(\d+)\s*$/.exec(host)?.[1] ?? defaultPorts[scheme]
}
