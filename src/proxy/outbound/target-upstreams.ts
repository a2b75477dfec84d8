// Builds and caches the `Upstream` (host, port, TLS options) for a target that a balancer has chosen.

import { formatAddress, parseAddress } from '../../base/net/address.ts'
import type { TargetAddress } from '../balancing/target-address.ts'
import type { BalancerSettings } from '../balancing/upstream-state.ts'
import { createHeaderField, type HeaderField } from '../http/header-field.ts'
import type { ServiceConnection, Upstream } from '../http/upstream.ts'

export interface TargetUpstream {
  readonly upstream: Upstream
  /** `Host`, validated once for all requests. */
  readonly hostField: HeaderField
  readonly settings: BalancerSettings
}

/**
 * Connection pools are keyed by the identity of an `Upstream`, so the same target and service always return
 * the same object.
 */
export class TargetUpstreams {
  readonly #cache = new WeakMap<TargetAddress, WeakMap<Upstream, TargetUpstream>>()

  /** @param service  its host is the name of the balanced upstream */
  find(target: TargetAddress, service: Upstream, settings: BalancerSettings): TargetUpstream {
    const byService = this.#cache.get(target) ?? new WeakMap<Upstream, TargetUpstream>()
    const cached = byService.get(service)
    if (cached?.settings === settings) return cached
    const upstream = targetUpstream(target, service, settings)
    const result = { upstream, hostField: createHeaderField('Host', upstream.authority), settings }
    this.#cache.set(target, byService.set(service, result))
    return result
  }
}

function targetUpstream(
  target: TargetAddress,
  upstream: Upstream,
  { hostHeader, clientCertificate }: BalancerSettings,
): Upstream {
  const port = upstream.targetPort ?? target.port
  const configured = hostHeader === undefined ? undefined : parseAddress(hostHeader)
  const host = configured?.host ?? hostHeader ?? target.host
  const isDefaultPort = port === (upstream.encrypted ? 443 : 80)
  const authority = formatAddress({ host, port: configured?.port ?? port })
  const service = upstream.service as ServiceConnection
  return {
    ...upstream,
    target,
    host,
    port,
    authority: isDefaultPort && !configured ? authority.replace(/:\d+$/, '') : authority,
    service: clientCertificate && !service.clientCertificate ? { ...service, clientCertificate } : service,
  }
}
