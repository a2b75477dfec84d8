// Declares the DNS settings for resolving upstream host names.
import type { Setting } from '../setting.ts'

export const dnsSettings = {
  'dns.servers': {
    type: 'list',
    default: [],
    items: 'name-server',
    help:
      'DNS servers used to resolve [upstream host names](proxying.md#how-are-upstream-names-resolved) ' +
      'and the servers that plugins connect to, each as `address` or `address:port`. If the list is ' +
      'empty, the servers in `/etc/resolv.conf` are used.',
  },
  'dns.hosts_file': {
    type: 'file',
    defaultText: '`/etc/hosts`',
    help:
      'Path to the hosts file, which is checked before DNS for upstreams and for the servers that ' +
      'plugins connect to.',
  },
  'dns.valid_ttl': {
    type: 'duration',
    minimum: '0ms',
    defaultText: "each record's TTL, but at most 30s, or 5s with Docker's DNS server",
    help:
      'How long DNS responses are cached. A shorter time picks up a replaced container sooner, at the ' +
      'cost of more queries.',
  },
  'dns.stale_ttl': {
    type: 'duration',
    minimum: '0ms',
    defaultText: 'no limit',
    help: "How long a service's expired addresses can still be used while the DNS servers are failing.",
  },
  'dns.not_found_ttl': {
    type: 'duration',
    default: '5s',
    minimum: '0ms',
    help: 'How long to wait before looking up a nonexistent name again.',
  },
  'dns.error_ttl': {
    type: 'duration',
    default: '0ms',
    minimum: '0ms',
    help:
      'How long to wait before retrying a DNS lookup that failed or got no response. For a name with ' +
      'known addresses, the delay is at least 1 second.',
  },
} as const satisfies Record<string, Setting>
