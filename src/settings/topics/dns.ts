// The settings of the resolver for the names of upstreams.
import type { Setting } from '../setting.ts'

export const dnsSettings = {
  'dns.servers': {
    type: 'list',
    default: [],
    items: 'name-server',
    help: 'Name servers for [the names of upstreams](proxying.md#how-are-upstream-names-resolved) and of the servers of plugins, as `address` or `address:port`. Without any, the servers of `/etc/resolv.conf` are asked.',
  },
  'dns.hosts_file': {
    type: 'file',
    defaultText: '`/etc/hosts`',
    help: 'File in which the names of upstreams and of the servers of plugins are looked up first.',
  },
  'dns.valid_ttl': {
    type: 'duration',
    minimum: '0ms',
    defaultText: 'the time to live of each record',
    help: "Time for which an answer of the name servers is used. A shorter time finds a replaced container sooner, and takes more queries; Docker's name server gives 600 s.",
  },
  'dns.stale_ttl': {
    type: 'duration',
    minimum: '0ms',
    defaultText: 'no limit',
    help: 'Time after their expiry for which the addresses of a service stay in use while the name servers fail.',
  },
  'dns.not_found_ttl': {
    type: 'duration',
    default: '5s',
    minimum: '0ms',
    help: 'Time before a name that does not exist is looked up again.',
  },
  'dns.error_ttl': {
    type: 'duration',
    default: '0ms',
    minimum: '0ms',
    help: 'Time before a lookup is repeated that the name servers have failed or not answered. For a name with known addresses, it is at least 1 s.',
  },
} as const satisfies Record<string, Setting>
