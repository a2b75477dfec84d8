// A data plane that is small enough for hundreds to share a process. Its link and its agent are the real
// ones. It has no workers, no local copy and no receipt (the on-disk record of acknowledged changes), so it
// acknowledges without a write to the disk.
import type { CleanupStack } from '../../../src/base/cleanup-stack.ts'
import { Keyring } from '../../../src/base/keyring.ts'
import { packageVersion } from '../../../src/base/os/version.ts'
import { dataPlaneMarker } from '../../../src/cluster/membership/member.ts'
import { neededMigrations } from '../../../src/datastore/postgres/migrate.ts'
import { LinkPeers } from '../../../src/hybrid/link-peers.ts'
import { RemoteCalls } from '../../../src/hybrid/remote-calls.ts'
import {
  remoteEventPages,
  remoteLog,
  remoteRegistry,
  remoteStore,
  requireRemoteSchema,
} from '../../../src/hybrid/remote-datastore.ts'
import type { Trust } from '../../../src/hybrid/tls/trust.ts'
import { kong08Plugins } from '../../../src/kong08/plugins/plugins.ts'
import { Agent } from '../../../src/node/agent/agent.ts'
import { migrationModules, type SystemServices } from '../../../src/node/host/datastore.ts'
import { entitiesOf } from '../../../src/node/host/plugins.ts'
import { createUplink } from '../../../src/node/host/uplink-options.ts'
import { cacheBytesOf, retentionOf } from '../../../src/node/steps/node-setup.ts'
import type { Config } from '../../../src/settings/config.ts'

/** Resolves when the follower has registered and loaded. It waits for a control plane without a limit. */
export async function startLightFollower(
  config: Config,
  trust: Trust,
  services: SystemServices,
  resources: CleanupStack,
): Promise<void> {
  const newName = () => `light-follower_${dataPlaneMarker}_${services.random.hex(16)}`
  let name = newName()
  const { uplink } = createUplink(config, trust, services)
  const keyring = new Keyring([])
  const calls = new RemoteCalls(uplink, keyring)
  const agent = new Agent({
    datastore: {
      log: remoteLog(calls),
      eventPages: remoteEventPages(calls),
      subscribe: uplink.subscribe,
      store: remoteStore(calls, keyring),
      registry: remoteRegistry(calls, async () => name),
      keyring,
      gate: calls.gate,
    },
    entities: entitiesOf(kong08Plugins),
    heartbeatIntervalMs: config['cluster.heartbeat_interval'],
    cluster: {
      attach: (host) => new LinkPeers({ uplink, calls, clock: services.clock }, host),
      identify: async () => ({
        name,
        address: '127.0.0.1',
        version: packageVersion(),
        ttlSeconds: config['cluster.ttl_on_failure'],
        refusesAfterMs: null,
      }),
      staleness: undefined,
      async rename() {
        name = newName()
        return name
      },
      ackTimeoutMs: () => config['cluster.ack_timeout'],
      purgeOnJoin: config['cluster.purge_on_join'],
    },
    cacheBytes: cacheBytesOf(config).agent,
    filterKeysMax: config.filter_keys_max,
    retention: retentionOf(config),
    settle: () => undefined,
    services,
  })
  resources.use('link', uplink).start()
  await agent.start(resources, {
    prepare: () => requireRemoteSchema(calls, neededMigrations(migrationModules(kong08Plugins))),
    onWaiting() {},
  })
}
