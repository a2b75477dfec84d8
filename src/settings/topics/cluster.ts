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
    help: 'Loopback address at which commands reach the node. Each node on a machine needs its own port.',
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
      'The CIDR ranges that determine the [zone](proxying.md#zones) of a node or target, such as `{ams: ' +
      '[10.1.0.0/16], fra: [10.2.0.0/16]}`, also in the environment variable.',
  },
  'cluster.auto-join': {
    type: 'boolean',
    default: true,
    help:
      'Connects to the other registered nodes at startup. If `false`, [connect the ' +
      'node](cluster.md#how-do-i-add-a-node) with `POST /cluster`.',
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
      'How often a node probes (pings) another, with 4 small messages. A shorter interval detects ' +
      'failures sooner.',
  },
  'cluster.probe_timeout': {
    type: 'duration',
    defaultText: '100ms local, 150ms lan, 800ms wan',
    minimum: '20ms',
    help:
      'How long to wait for a reply to a probe, and again for indirect probes. It must exceed the ' +
      'slowest round trip between healthy nodes.',
  },
  'cluster.indirect_probes': {
    type: 'number',
    defaultText: '3',
    minimum: 0,
    maximum: 16,
    help:
      'How many other nodes are asked to probe an unresponsive one, so that one broken connection does ' +
      'not mark it as failed.',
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
      'Event loop delay above which a node extends its timeouts and stops suspecting others, since it ' +
      'may have missed their replies. Keep it above your usual `troop_event_loop_delay_seconds` under ' +
      'load.',
  },
  'cluster.sync_interval': {
    type: 'duration',
    defaultText: '1s local, 2s lan, 10s wan',
    minimum: '100ms',
    help: 'Minimum time between exchanges of full member lists, which happen when two nodes disagree.',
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
      'How long a failed node [remains a member](cluster.md#how-long-does-a-failed-node-count) and is ' +
      'listed in `X-Troop-Lagging`. By default, it also limits how long into a Postgres outage a node ' +
      'can restart. Lower it if failed nodes never come back.',
  },
  'cluster.ack_timeout': {
    type: 'duration',
    default: '1s',
    minimum: '1ms',
    reload: true,
    help:
      'How long the Admin API waits for all nodes to confirm a change or [another cluster-wide ' +
      'call](cluster.md#what-else-waits-for-all-nodes). With a longer timeout, fewer nodes are listed as ' +
      'lagging, but a slow one delays responses more.',
  },
  'cluster.heartbeat_interval': {
    type: 'duration',
    default: '1s',
    minimum: '50ms',
    help:
      'How often a node polls Postgres to confirm that it is up to date. Changes normally arrive ' +
      'immediately; polling catches any whose notification was missed.',
  },
  'cluster.max_staleness': {
    type: 'duration',
    defaultText: 'unlimited',
    minimum: '100ms',
    guard: true,
    help:
      'How long a node can go without confirming that its configuration is current before ' +
      '`cluster.on_stale` applies. It must exceed `cluster.heartbeat_interval`. If it is short, a brief ' +
      'Postgres outage makes every node stale.',
  },
  'cluster.on_stale': {
    type: 'text',
    default: 'serve',
    choices: ['serve', 'refuse'],
    guard: true,
    help:
      'After `cluster.max_staleness`, `serve` logs the condition and keeps serving, and `refuse` returns ' +
      '503. [Choose `refuse`](cluster.md#how-do-i-prevent-outdated-responses) if accepting a revoked key ' +
      'is worse than an outage.',
  },
  'cluster.purge_on_join': {
    type: 'text',
    default: 'all',
    choices: ['all', 'self'],
    help:
      'Whether `all` nodes or only the joining one (`self`) [revalidate their ' +
      'caches](cluster.md#does-a-join-purge-the-caches) at a join. This is only a precaution and costs ' +
      'queries, so use `self` on all nodes if they join often. Data planes default to `self`.',
  },
  'cluster.unconfirmed_lag': {
    type: 'text',
    default: 'unknown',
    choices: ['unknown', 'zero'],
    help:
      'The lag that a node reports when it has caught up with the others, but Postgres cannot confirm ' +
      'it. `unknown` sets `lag` to null and omits `troop_log_lag_events`. `zero` reports 0, for ' +
      'tools that need a number; `troop_freshness_age_seconds` shows the age of the last confirmation.',
  },
  'cluster.start_without_postgres': {
    type: 'text',
    default: 'counted',
    choices: ['counted', 'always', 'never'],
    help:
      'When a node can [start from its local copy](local-copy.md#can-a-node-start-without-postgres): for ' +
      '`cluster.ttl_on_failure` after it last reached Postgres (`counted`), `always`, even if the copy ' +
      'is outdated, or `never`, which keeps no copy of your secrets on disk.',
  },
} as const satisfies Record<string, Setting>
