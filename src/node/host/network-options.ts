// The settings for name resolution, connections to services, gzip and the TLS of listeners, as the options of
// the parts that use them.

import { lookup as systemLookup } from 'node:dns'
import { isIP, type LookupFunction } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import type { GzipOptions } from '../../proxy/compression/gzip-rule.ts'
import type { TlsPolicy } from '../../proxy/inbound/tls-server.ts'
import { HostResolver } from '../../proxy/outbound/host-resolver.ts'
import type { ProxyCounters } from '../../proxy/stats/proxy-counters.ts'
import type { Config, PublicConfig } from '../../settings/config.ts'

export function createResolver(config: PublicConfig, clock: Clock, counters?: ProxyCounters): HostResolver {
  const { 'dns.servers': servers, 'dns.hosts_file': hostsFile } = config
  return new HostResolver({
    clock,
    ...(servers.length > 0 && { servers }),
    ...(hostsFile && { hostsFile }),
    ...(counters && { counters }),
    validMs: config['dns.valid_ttl'],
    staleMs: config['dns.stale_ttl'],
    notFoundMs: config['dns.not_found_ttl'],
    errorMs: config['dns.error_ttl'],
  })
}

/**
 * Returns the DNS lookup for servers that plugins connect to, or undefined if no setting replaces the
 * system's lookup. Names that `resolver` cannot find fall back to the system, since a name server for
 * services often resolves only service names.
 */
export function pluginLookupOf(
  config: PublicConfig,
  resolver: Pick<HostResolver, 'lookup'>,
  system = systemLookup as LookupFunction,
): LookupFunction | undefined {
  if (config['dns.servers'].length === 0 && !config['dns.hosts_file']) return undefined
  return (name, options, done) => {
    const lookupInSystem = () => system(name, options, done)
    if (isIP(name)) lookupInSystem()
    else
      resolver.lookup(name, options, (error, ...found) => (error ? lookupInSystem() : done(null, ...found)))
  }
}

/** Without a setting, each client may have a connection to the same service. */
export function poolLimitsOf(config: PublicConfig): {
  socketsMax: number
  requestsMax: number
  idleMs: number
} {
  return {
    socketsMax: config['proxy.upstream_connections_max'] ?? Math.max(4096, config['proxy.connections_max']),
    idleMs: config['proxy.upstream_idle_timeout'],
    requestsMax: config['proxy.upstream_requests_max'] || Number.POSITIVE_INFINITY,
  }
}

export function tlsPolicyOf(config: Pick<Config, 'ssl_min_version' | 'ssl_ciphers'>): TlsPolicy {
  const { ssl_min_version: version, ssl_ciphers: ciphers } = config
  return { minVersion: `TLSv${version}`, ...(ciphers && { ciphers }) }
}

export function gzipOptionsOf(config: PublicConfig): GzipOptions {
  return {
    types: config['proxy.gzip_types'],
    bytesMin: config['proxy.gzip_min_length'],
    level: config['proxy.gzip_comp_level'],
    addsVary: config['proxy.gzip_vary'],
    proxied: config['proxy.gzip_proxied'],
    allowsHttp10: config['proxy.gzip_http10'],
  }
}
