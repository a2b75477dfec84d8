// The datastore of a data plane. Each of its parts sends calls to a control plane.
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

const searchGapMs = 5000

export function openUplink(node: WithPlugins): NodeDatastore {
  const { options, setup, services, life, linkCertificates } = node
  const { config } = setup
  const { clock } = services
  assert(linkCertificates, 'a data plane has certificates')
  const { uplink, dialer } = createUplink(config, linkCertificates.trust, services)
  life.resources.use('link', uplink).start()
  life.resources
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
  life.resources.defer('search for a control plane', () => search.cancel())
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
    writerOf: (agent) => remoteWriter(calls, (position) => reach(node, agent, position)),
    decidePermits: (agent, onOutcome) => new UplinkPermits(uplink, agent.cluster, clock, onOutcome),
    sendInvalidations: (batch) => calls.call('invalidate', [batch]),
    readMarks: () => calls.call('marks', []),
    requireSchema: (plugins) =>
      requireRemoteSchema(calls, neededMigrations(migrationModules(plugins)), () => search.call()),
    takeSecrets: ({ keyring_keys }) => keyring.replace(keyring_keys),
  }
}

/** The write is committed, so a failure is only logged. */
function reach({ services }: WithPlugins, agent: Agent, position: Position): Promise<void> {
  return agent.waitForPosition(position, applyLimitMs).catch((error) => {
    services.logger.scope('node').warn('a committed write is not applied here yet', { position, error })
  })
}
