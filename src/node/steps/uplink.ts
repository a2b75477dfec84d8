// The datastore of a data plane, backed by its uplink (the connection to a control plane). Each of its parts
// sends calls to a control plane.
import assert from 'node:assert/strict'
import { Keyring } from '../../base/keyring.ts'
import type { Position } from '../../base/stamp.ts'
import { Throttle } from '../../base/throttle.ts'
import { neededMigrations } from '../../datastore/postgres/migrate.ts'
import { LinkPeers } from '../../hybrid/link-peers.ts'
import { UplinkPermits } from '../../hybrid/permits.ts'
import { RemoteCalls } from '../../hybrid/remote-calls.ts'
import {
  remoteCounters,
  remoteEventPages,
  remoteLog,
  remoteNotes,
  remoteRegistry,
  remoteSponsor,
  remoteStore,
  remoteSuspects,
  remoteWriter,
  requireRemoteSchema,
} from '../../hybrid/remote-datastore.ts'
import type { Agent } from '../agent/agent.ts'
import { applyLimitMs } from '../agent/own-writes.ts'
import { describeControlPlanes, migrationModules } from '../host/datastore.ts'
import { createUplink } from '../host/uplink-options.ts'
import { readName } from '../host/working-dir.ts'
import type { NodeDatastore, WithPlugins } from './node-datastore.ts'

/** Minimum time between attempts to find a control plane that has the required migrations. */
const searchGapMs = 5000

export function openUplink(node: WithPlugins): NodeDatastore {
  const { options, setup, services, lifecycle, linkCertificates } = node
  const { config } = setup
  const { clock } = services
  assert(linkCertificates, 'a data plane has certificates')
  const { uplink, dialer } = createUplink(config, linkCertificates.trust, services)
  lifecycle.resources.use('link', uplink).start()
  lifecycle.resources
    .use('certificates of the link', linkCertificates)
    .start({ enforce: (trust) => dialer.enforce(trust), relink: () => uplink.relink() })
  if (config['cluster.start_without_postgres'] === 'always')
    options.report(
      'If this node is cut off, it serves and restarts from its copy; writes stop listing it after ' +
        `${config['cluster.ttl_on_failure']} s (cluster.ttl_on_failure)`,
    )
  const keyring = new Keyring(config.keyring_keys)
  const calls = new RemoteCalls(uplink, keyring)
  // During an upgrade, another control plane may have the migrations that this one lacks.
  const search = new Throttle(clock, searchGapMs, () => uplink.relink())
  lifecycle.resources.defer('search for a control plane', () => search.cancel())
  return {
    description: describeControlPlanes(config),
    database: undefined,
    uplink,
    log: remoteLog(calls),
    eventPages: remoteEventPages(calls),
    subscribe: uplink.subscribe,
    store: remoteStore(calls, keyring),
    registry: remoteRegistry(calls, async () => (await readName(node.dir.nameFile)) ?? ''),
    keyring,
    gate: calls.gate,
    sponsor: remoteSponsor(calls, uplink),
    notes: remoteNotes(calls),
    suspects: remoteSuspects(calls),
    countAll: remoteCounters(calls),
    attach: (host) => new LinkPeers({ uplink, calls, clock }, host),
    writerOf: (agent) => remoteWriter(calls, (position) => waitUntilApplied(node, agent, position)),
    decidePermits: (agent, onOutcome) => new UplinkPermits(uplink, agent.cluster, clock, onOutcome),
    sendInvalidations: (batch) => calls.call('invalidate', [batch]),
    readHealthOverrides: () => calls.call('marks', []),
    requireSchema: (plugins) =>
      requireRemoteSchema(calls, neededMigrations(migrationModules(plugins)), () => search.call()),
    applySecrets: ({ keyring_keys }) => keyring.replace(keyring_keys),
  }
}

/** Waits until this node has applied a write. The write is already committed, so a failure is only logged. */
function waitUntilApplied({ services }: WithPlugins, agent: Agent, position: Position): Promise<void> {
  return agent.waitForPosition(position, applyLimitMs).catch((error) => {
    services.logger.scope('node').warn('a committed write is not applied here yet', { position, error })
  })
}
