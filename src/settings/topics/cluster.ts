// Declares the cluster settings: membership, failure detection and the delivery of changes.
import type { Setting } from '../setting.ts'

export const clusterSettings = {
  cluster_listen: {
    type: 'ip-address',
    default: '0.0.0.0:7946',
    help:
      'Address on which this node listens for other nodes. `[::]:7946` accepts both IPv6 and IPv4, and ' +
      'is the default if `cluster.advertise` is an IPv6 address.',
  },
  cluster_listen_rpc: {
    type: 'ip-address',
    default: '127.0.0.1:7373',
    help:
      'Loopback address that commands such as `troop status` and `troop reload` use to reach the node. ' +
      'If several nodes run on the same machine, each needs its own port.',
  },
  zone: {
    type: 'text',
    form: 'zone',
    defaultText: 'the zone of `cluster.advertise` in `zones`',
    help: 'The datacenter or availability zone that this node runs in. See [zones](proxying.md#zones).',
  },
  zones: {
    type: 'zones',
    defaultText: 'none',
    help:
      'The CIDR ranges of each datacenter or availability zone, which Troop uses to determine the ' +
      '[zone](proxying.md#zones) of a node or target. For example: `{ams: [10.1.0.0/16], fra: ' +
      '[10.2.0.0/16]}`. The environment variable uses the same syntax.',
  },
  'cluster.auto-join': {
    type: 'boolean',
    default: true,
    help:
      'Whether the node automatically connects at startup to the other nodes registered in Postgres. ' +
      'If `false`, you must [connect it manually](cluster.md#how-do-i-add-a-node) with `POST /cluster`.',
  },
  'cluster.advertise': {
    type: 'ip-address',
    defaultText: 'the host in `cluster_listen`, or else the first non-loopback IPv4 address',
    help:
      'Address that other nodes use to reach this node, such as `10.1.2.3:7946` or `[fd00::3]:7946` ' +
      '([IPv6](listeners.md#ipv6)). Set it if the default is not reachable, for example behind NAT or ' +
      "with Docker's published ports.",
  },
  'cluster.encrypt': {
    type: 'list',
    default: [],
    items: 'key',
    secret: true,
    guard: true,
    help:
      'Key that encrypts traffic between nodes: 16 or 32 bytes, base64-encoded. If you list several ' +
      'keys, the node uses the first and accepts all of them. If it is not set, nodes use a key stored ' +
      'in Postgres.',
  },
  'cluster.encrypt_file': {
    type: 'secret-file',
    holds: 'cluster.encrypt',
    defaultText: 'none',
    reload: true,
    help: 'Path to a [file](#secrets-from-files) that contains the `cluster.encrypt` keys, one per line.',
  },
  'cluster.profile': {
    type: 'text',
    default: 'lan',
    choices: ['wan', 'lan', 'local'],
    help:
      'Selects the defaults for the failure detection settings, from `cluster.probe_interval` to ' +
      '`cluster.redial_interval`. Use the same profile on all nodes. `lan` is suitable for a single ' +
      'datacenter, `wan` tolerates slow links between [multiple datacenters](datacenters.md), and ' +
      '`local` detects failures sooner. A hung process is detected after about 4.3 × `probe_interval` ' +
      '+ 2 × `probe_timeout` + `suspicion_timeout`.',
  },
  'cluster.probe_interval': {
    type: 'duration',
    defaultText: '200ms local, 250ms lan, 1s wan',
    minimum: '50ms',
    help:
      'How often a node probes (pings) one of the other nodes to check whether it has failed. A ' +
      'shorter interval detects failures sooner. Each probe takes 4 small messages.',
  },
  'cluster.probe_timeout': {
    type: 'duration',
    defaultText: '100ms local, 150ms lan, 800ms wan',
    minimum: '20ms',
    help:
      'How long a node waits for a reply to a probe (ping). If none arrives, it asks other nodes to ' +
      'try, and waits for the same time again. The timeout must be longer than the slowest round trip ' +
      'between healthy nodes.',
  },
  'cluster.indirect_probes': {
    type: 'number',
    defaultText: '3',
    minimum: 0,
    maximum: 16,
    help:
      'Number of other nodes that are asked to probe (ping) a node that did not reply to this one. ' +
      'Indirect probes prevent a single broken connection from marking a healthy node as failed.',
  },
  'cluster.suspicion_timeout': {
    type: 'duration',
    defaultText: '700ms local, 1200ms lan, 6s wan',
    minimum: '100ms',
    help:
      'How long a node that missed a probe (ping) has to respond before it is marked as failed. The ' +
      'timeout is extended in clusters of more than 128 nodes, and is up to 3 times longer (4 times ' +
      'with `wan`) while only one node suspects the failure.',
  },
  'cluster.lag_tolerated': {
    type: 'duration',
    defaultText: '100ms local, 100ms lan, 300ms wan',
    minimum: '10ms',
    help:
      'Event loop delay above which a node considers itself overloaded. An overloaded node extends its ' +
      'timeouts and stops suspecting other nodes of failure, because it may have missed their replies. ' +
      'Keep this value above the normal delay under load, as reported by ' +
      '`troop_event_loop_delay_seconds`.',
  },
  'cluster.sync_interval': {
    type: 'duration',
    defaultText: '1s local, 2s lan, 10s wan',
    minimum: '100ms',
    help:
      'Minimum time between full membership syncs. Two nodes exchange their complete member lists when ' +
      'they disagree about who is in the cluster.',
  },
  'cluster.redial_interval': {
    type: 'duration',
    defaultText: '3s local, 10s lan, 30s wan',
    minimum: '100ms',
    help: 'Maximum delay between attempts to reconnect to a disconnected node.',
  },
  'cluster.ttl_on_failure': {
    type: 'number',
    default: 3600,
    unit: 'seconds',
    fractional: true,
    minimum: 60,
    // The Postgres column that stores this value is a 4-byte integer.
    maximum: 2 ** 31 - 1,
    help:
      'How long a failed node [remains a cluster member](cluster.md#how-long-does-a-failed-node-count) ' +
      'and is listed in the `X-Troop-Lagging` header of write responses. By default, this also limits ' +
      'how long into a Postgres outage a node can still be restarted. Increase it to cover longer ' +
      'outages, or decrease it if failed nodes never come back.',
  },
  'cluster.ack_timeout': {
    type: 'duration',
    default: '1s',
    minimum: '1ms',
    reload: true,
    help:
      'Maximum time the Admin API waits for all nodes to confirm a change before responding. It also ' +
      'applies to [purges, reports and other cluster-wide ' +
      'calls](cluster.md#what-else-waits-for-all-nodes). With a longer timeout, fewer responses list ' +
      'lagging nodes, but a slow node delays responses for longer.',
  },
  'cluster.heartbeat_interval': {
    type: 'duration',
    default: '1s',
    minimum: '50ms',
    help:
      'How often a node polls Postgres for configuration changes. Changes normally arrive immediately; ' +
      'polling catches any that were not announced by a notification, and confirms that the node is up ' +
      'to date.',
  },
  'cluster.max_staleness': {
    type: 'duration',
    defaultText: 'unlimited',
    minimum: '100ms',
    guard: true,
    help:
      'How long a node can go without confirming that it has the latest configuration before it is ' +
      'considered stale. `cluster.on_stale` determines what happens then. The value must be longer ' +
      'than `cluster.heartbeat_interval`. If it is short, even a brief Postgres outage makes every ' +
      'node stale.',
  },
  'cluster.on_stale': {
    type: 'text',
    default: 'serve',
    choices: ['serve', 'refuse'],
    guard: true,
    help:
      'What a node does when it has been unable to confirm that its configuration is current for ' +
      '`cluster.max_staleness`. `serve` logs the condition and keeps serving traffic, and `refuse` ' +
      'returns 503. Choose `refuse` if accepting a revoked key would be worse than an outage. See ' +
      '[preventing outdated responses](cluster.md#how-do-i-prevent-outdated-responses).',
  },
  'cluster.purge_on_join': {
    type: 'text',
    default: 'all',
    choices: ['all', 'self'],
    help:
      'Controls which nodes [revalidate their cached entities against ' +
      'Postgres](cluster.md#does-a-join-purge-the-caches) when a node joins the cluster: every node ' +
      '(`all`) or only the joining node (`self`). Revalidation is a precaution that costs extra ' +
      'queries, and changes are delivered without it, so use `self` on all nodes if nodes join often, ' +
      'for example with autoscaling. On a data plane, the default is `self`.',
  },
  'cluster.unconfirmed_lag': {
    type: 'text',
    default: 'unknown',
    choices: ['unknown', 'zero'],
    help:
      'How a node reports its lag (the number of changes it is missing) when it has caught up with the ' +
      'other nodes but Postgres cannot confirm that there are no newer changes. `unknown` sets `lag` ' +
      'to null and omits `troop_log_lag_events`. `zero` reports 0, for scripts and dashboards that ' +
      'require a number; use `troop_freshness_age_seconds` to see how long ago the node last got a ' +
      'confirmation.',
  },
  'cluster.start_without_postgres': {
    type: 'text',
    default: 'counted',
    choices: ['counted', 'always', 'never'],
    help:
      'Controls when a node can start from its local copy while Postgres is unreachable. `counted` ' +
      'allows it for `cluster.ttl_on_failure` (one hour) after the node last reached Postgres. ' +
      '`always` allows it at any time, even if the copy may be outdated. `never` disables it, and the ' +
      'node keeps no copy of your secrets on disk. See [starting without ' +
      'Postgres](local-copy.md#can-a-node-start-without-postgres).',
  },
} as const satisfies Record<string, Setting>
