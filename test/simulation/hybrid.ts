// The two ends of a link in a simulated node: the real control plane side and the real data plane uplink, on
// simulated sockets.

import type { Clock } from '../../src/base/clock.ts'
import { codeOf } from '../../src/base/errors.ts'
import { Keyring } from '../../src/base/keyring.ts'
import type { Logger } from '../../src/base/logs/logger.ts'
import type { Random } from '../../src/base/random.ts'
import { RpcProtocol } from '../../src/base/rpc/errors.ts'
import type { Stamp } from '../../src/base/stamp.ts'
import { cacheKey } from '../../src/catalog/keys.ts'
import type { PeerHost } from '../../src/cluster/peers.ts'
import type { DataPlaneLinks } from '../../src/cluster/relay/data-plane-links.ts'
import type { RowWriter } from '../../src/datastore/rows/row-writer.ts'
import { ControlPlane } from '../../src/hybrid/control-plane.ts'
import { ControlPlaneCalls } from '../../src/hybrid/control-plane-calls.ts'
import { LinkPeers } from '../../src/hybrid/link-peers.ts'
import { RemoteCalls } from '../../src/hybrid/remote-calls.ts'
import {
  remoteEventPages,
  remoteLog,
  remoteRegistry,
  remoteSponsor,
  remoteStore,
  remoteWriter,
} from '../../src/hybrid/remote-datastore.ts'
import { Uplink } from '../../src/hybrid/uplink.ts'
import { commonFields, defineEntity, type Table } from '../../src/model/tables/define.ts'
import type { Agent } from '../../src/node/agent/agent.ts'
import type { AgentDatastore } from '../../src/node/agent/agent-datastore.ts'
import { rowWriter } from '../../src/node/workers/row-writer.ts'
import type { State } from './datastore.ts'
import { simulatedMeshDatastore, watchPages } from './forms.ts'
import type { Process } from './process.ts'
import type { Server, Session, SessionWatcher } from './session.ts'
import { SimulatedWire } from './wire.ts'

/** Rows that data planes issue, as they do tokens. No constraint keeps a serial from being stored twice. */
export const ticket = defineEntity({
  name: 'tickets',
  fields: { ...commonFields, serial: { type: 'string', help: 'chosen by the data plane' } },
  lookups: [{ prefix: 'tickets', by: ['id'] }],
})

const linkPort = 8005

export interface Machine {
  readonly host: string
  readonly process: Process
  readonly server: Server
  readonly clock: Clock
  readonly random: Random
  readonly logger: Logger
}

/** The oracle must not count the calls of data planes as the control plane's own. */
const unwatched: SessionWatcher = {
  read() {},
  listens() {},
  pulls() {},
  beat() {},
  commits() {},
  registers() {},
}

function unsimulated(): never {
  throw new TypeError('an agent does not use this part of a carrier')
}

export function controlPlaneOf(
  machine: Machine,
  session: Session,
  agent: Agent,
  options: { links: DataPlaneLinks; entities: readonly Table[]; ackTimeoutMs: number },
): ControlPlane {
  const { clock, logger } = machine
  const entities = () => options.entities
  const isUnreachable = () => agent.isUnreachable()
  const calls = new ControlPlaneCalls({
    ...simulatedMeshDatastore(session, unwatched),
    gate: session.gate,
    inspect: () => session.inspect(),
    cluster: agent.cluster,
    repairs: agent.repairs,
    sponsor: agent.sponsor,
    entities,
    mayWrite: (table) => table === ticket,
    writer: (onWritten, runAlone) =>
      rowWriter({
        runAlone,
        store: agent.store,
        entities,
        keyring: session.keyring,
        publish(written, waitMs) {
          onWritten(written.stamp)
          return agent.publish(written, waitMs)
        },
        ackTimeoutMs: () => options.ackTimeoutMs,
        logger,
      }),
    isUnreachable,
    fault: () => agent.datastoreFault,
    poolSize: 10,
    clock,
    schema: unsimulated,
    countAll: unsimulated,
    marks: unsimulated,
    invalidate: async () => {},
    notes: { read: unsimulated, noteOtherCluster: unsimulated },
    suspects: { readAll: unsimulated, readOne: unsimulated },
  })
  reportRejections(calls, logger)
  const carrier = new ControlPlane({
    streams: wireOf(machine),
    permits: { connect: unsimulated },
    calls,
    links: options.links,
    self: () => agent.cluster.name,
    applied: () => agent.events.applied().position,
    isUnreachable,
    clock,
    logger,
  })
  agent.events.watch({ apply: () => carrier.onApplied(), onGap: () => carrier.onApplied() })
  return carrier
}

/** Retries and reloads hide a call that does not fit its schema, so the run fails at the rejection. */
function reportRejections(calls: ControlPlaneCalls, logger: Logger): void {
  const answer = calls.handleCall.bind(calls)
  calls.handleCall = (method, params) => {
    const answering = answer(method, params)
    answering.catch((error) => {
      if (error instanceof RpcProtocol) logger.error(`the link refuses the call ${method}`, { error })
    })
    return answering
  }
}

export class SimulatedDataPlane {
  readonly uplink: Uplink
  readonly calls: RemoteCalls
  readonly datastore: AgentDatastore
  readonly #machine: Machine

  constructor(machine: Machine, carriers: readonly string[], name: () => string, watcher: SessionWatcher) {
    const keyring = new Keyring([])
    const addresses = carriers.map((host) => ({ host, port: linkPort }))
    this.#machine = machine
    this.uplink = new Uplink({ ...machine, streams: wireOf(machine), addresses })
    this.calls = new RemoteCalls(this.uplink, keyring)
    const datastore = {
      log: remoteLog(this.calls),
      eventPages: remoteEventPages(this.calls),
      subscribe: this.uplink.subscribe,
      store: remoteStore(this.calls, keyring),
      registry: remoteRegistry(this.calls, async () => name()),
      keyring,
      gate: this.calls.gate,
      sponsor: remoteSponsor(this.calls, this.uplink),
    }
    this.datastore = watched(
      datastore,
      watcher,
      ({ digest }) => machine.server.datastore.state(digest) as State,
    )
  }

  attach(host: PeerHost): LinkPeers {
    return new LinkPeers({ uplink: this.uplink, calls: this.calls, clock: this.#machine.clock }, host)
  }

  writerOf(agent: Agent): RowWriter {
    return remoteWriter(this.calls, (position) => agent.waitForPosition(position, 5000).catch(() => {}))
  }
}

/** Reports a data plane's reads to the oracle, as `Session` does for a node with Postgres. */
function watched(
  datastore: AgentDatastore,
  watcher: SessionWatcher,
  stateOf: (stamp: Stamp) => State,
): AgentDatastore {
  const { store, registry } = datastore
  const watchPage = watchPages(watcher)
  return {
    ...datastore,
    store: {
      ...store,
      async find(entity, lookup, keys, ...rest) {
        const found = await store.find(entity, lookup, keys, ...rest)
        const related = (found.related ?? []).map((one) => cacheKey(one.lookup, [one.key]))
        for (const key of [...keys.map((values) => cacheKey(lookup, values)), ...related])
          watcher.read(key, stateOf(found.stamp))
        return found
      },
      async page(entity, request) {
        const page = await store.page(entity, request)
        watchPage(entity, request, page.value.length, stateOf(page.stamp))
        return page
      },
      async scan(entities, take) {
        const scanned = await store.scan(entities, take)
        for (const { name } of entities) watcher.read(name, stateOf(scanned.stamp))
        return scanned
      },
    },
    registry: {
      ...registry,
      async register(node, replaced) {
        const life = await registry.register(node, replaced).catch((error) => {
          if (codeOf(error) === 'outcome-unknown') watcher.registers('unknown')
          throw error
        })
        if (life !== undefined) watcher.registers('committed')
        return life
      },
    },
  }
}

function wireOf({ host, process, server }: Machine): SimulatedWire {
  return new SimulatedWire({ network: server.network, process, listen: { host, port: linkPort } })
}
