// The settings for name resolution and for the TLS of listeners, as the options of the parts that use them.
import type { Clock } from '../../base/clock.ts'
import type { Config } from '../../config/config.ts'
import type { TlsPolicy } from '../../proxy/inbound/tls-server.ts'
import { HostResolver } from '../../proxy/outbound/host-resolver.ts'

export function createResolver(
  { 'dns.servers': servers, 'dns.hosts_file': hostsFile }: Pick<Config, 'dns.servers' | 'dns.hosts_file'>,
  clock: Clock,
): HostResolver {
  return new HostResolver({ clock, ...(servers.length > 0 && { servers }), ...(hostsFile && { hostsFile }) })
}

export function tlsPolicyOf(config: Pick<Config, 'ssl_min_version' | 'ssl_ciphers'>): TlsPolicy {
  const { ssl_min_version: version, ssl_ciphers: ciphers } = config
  return { minVersion: `TLSv${version}`, ...(ciphers && { ciphers }) }
}
