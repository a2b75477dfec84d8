// The settings of the cluster: membership, failure detection and the delivery of changes.
import type { Setting } from '../setting.ts'

export const clusterSettings = {
  cluster_listen: {
    type: 'ip-address',
    default: '0.0.0.0:7946',
    help: 'Address for other nodes. `[::]:7946` takes IPv6 and IPv4, and is the default if `cluster.advertise` is an IPv6 address.',
  },
  cluster_listen_rpc: {
    type: 'ip-address',
    default: '127.0.0.1:7373',
    help: 'Loopback address for `troop` commands.',
  },
  'cluster.auto-join': {
    type: 'boolean',
    default: true,
    help: 'Connects to the other registered nodes at start.',
  },
  'cluster.advertise': {
    type: 'ip-address',
    defaultText: 'host of `cluster_listen`, else the first IPv4 address that is not loopback',
    help: 'Address at which other nodes reach this one, such as `10.1.2.3:7946` or `[fd00::3]:7946` ([IPv6](listeners.md#ipv6)).',
  },
  'cluster.encrypt': {
    type: 'list',
    default: [],
    items: 'key',
    secret: true,
    guard: true,
    help: 'Key for traffic between nodes: 16 or 32 bytes in base64. In a list, the first is used and all are accepted. A reload takes other keys. Without one, nodes use a key kept in Postgres.',
  },
  'cluster.encrypt_file': {
    type: 'secret-file',
    holds: 'cluster.encrypt',
    defaultText: 'none',
    reload: true,
    help: '[File](#secrets-from-files) with the keys of `cluster.encrypt`, one in each line.',
  },
  'cluster.profile': {
    type: 'text',
    default: 'lan',
    choices: ['wan', 'lan', 'local'],
    help: 'Defaults of the next seven settings; use the same on all nodes. `wan` tolerates slow links and asks the local copy before Postgres ([several datacenters](datacenters.md)), `local` detects failures sooner. A hanging process is detected after about 4.3 × `probe_interval` + 2 × `probe_timeout` + `suspicion_timeout`.',
  },
  'cluster.probe_interval': {
    type: 'duration',
    defaultText: '200ms local, 250ms lan, 1s wan',
    minimum: '50ms',
    help: 'Interval at which a node probes one other node. Each costs 4 small messages.',
  },
  'cluster.probe_timeout': {
    type: 'duration',
    defaultText: '100ms local, 150ms lan, 800ms wan',
    minimum: '20ms',
    help: 'Time to answer a probe, and again as much for probes through other nodes. Must exceed the slowest round trip between healthy nodes.',
  },
  'cluster.indirect_probes': {
    type: 'number',
    defaultText: '3',
    minimum: 0,
    maximum: 16,
    help: 'Nodes asked to probe one that did not answer.',
  },
  'cluster.suspicion_timeout': {
    type: 'duration',
    defaultText: '700ms local, 1200ms lan, 6s wan',
    minimum: '100ms',
    help: 'Time a suspected node has to respond before it counts as failed. It is longer in clusters above 128 nodes, and up to 3 times longer (`wan`: 4) while only one node suspects it.',
  },
  'cluster.lag_tolerated': {
    type: 'duration',
    defaultText: '100ms local, 100ms lan, 300ms wan',
    minimum: '10ms',
    help: 'Event-loop delay above which a node lengthens its timeouts and suspects no other node. Must exceed the timer delays under load.',
  },
  'cluster.sync_interval': {
    type: 'duration',
    defaultText: '1s local, 2s lan, 10s wan',
    minimum: '100ms',
    help: 'Minimum time between full membership exchanges with nodes whose view differs.',
  },
  'cluster.redial_interval': {
    type: 'duration',
    defaultText: '3s local, 10s lan, 30s wan',
    minimum: '100ms',
    help: 'Maximum time between two attempts to connect to a disconnected node.',
  },
  'cluster.ttl_on_failure': {
    type: 'number',
    default: 3600,
    unit: 'seconds',
    fractional: true,
    minimum: 60,
    // The column is a 4-byte integer.
    maximum: 2 ** 31 - 1,
    help: 'Time a failed node stays registered.',
  },
  'cluster.ack_timeout': {
    type: 'duration',
    default: '1s',
    minimum: '1ms',
    reload: true,
    help: 'Time a change waits for all registered nodes. [Purges, target marks and reports](cluster.md#what-else-waits-for-all-nodes) follow it. Longer means more complete responses, and slower ones while a node is slow.',
  },
  'cluster.heartbeat_interval': {
    type: 'duration',
    default: '1s',
    minimum: '50ms',
    help: 'Interval at which a node asks Postgres for changes that no notification announced.',
  },
  'cluster.max_staleness': {
    type: 'duration',
    defaultText: 'unlimited',
    minimum: '100ms',
    guard: true,
    help: 'Time after which a node that could not confirm its configuration counts as outdated. Must exceed `cluster.heartbeat_interval`. Shorter also reacts to shorter outages of Postgres.',
  },
  'cluster.on_stale': {
    type: 'text',
    default: 'serve',
    choices: ['serve', 'refuse'],
    guard: true,
    help: 'What a node then does: `serve` logs it and continues, `refuse` answers 503 ([outdated responses](cluster.md#how-do-i-prevent-outdated-responses)).',
  },
  'cluster.purge_on_join': {
    type: 'text',
    default: 'all',
    choices: ['all', 'self'],
    help: 'Nodes that revalidate their cache when a node joins: all of them, or only the new one. On a data plane, the default is `self`.',
  },
  'cluster.unconfirmed_lag': {
    type: 'text',
    default: 'unknown',
    choices: ['unknown', 'zero'],
    help: 'Lag of a node that has every change that the other nodes have, while Postgres cannot confirm that there is no newer one. `unknown` makes `lag` null and leaves out `troop_log_lag_events`. `zero` reports 0; `troop_freshness_age_seconds` then shows the doubt.',
  },
  'cluster.start_without_postgres': {
    type: 'text',
    default: 'counted',
    choices: ['counted', 'always', 'never'],
    help: 'When a node starts from its local copy while Postgres is unreachable. `counted`: for `cluster.ttl_on_failure` (one hour) after it last reached Postgres. `always`: at any time. `never`: not at all, and it keeps no copy of your secrets on disk ([starting without Postgres](cluster.md#can-a-node-start-without-postgres)).',
  },
} as const satisfies Record<string, Setting>
