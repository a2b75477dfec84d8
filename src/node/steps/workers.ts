// Launches the threads that proxy. They open their ports only when the configuration is complete (proxy.ts).
import { answerLimits } from '../../cluster/answer-limits.ts'
import type { RowWriter } from '../../datastore/rows/row-writer.ts'
import { PostgresCounters } from '../../limits/counters/postgres-counters.ts'
import { UsedUpLimits } from '../../limits/counters/used-up-limits.ts'
import { listenerSettings, listenersOf } from '../../settings/listeners.ts'
import { entitiesOf } from '../host/plugins.ts'
import { listenersOnOnePort } from '../host/ports.ts'
import { rowWriter } from '../workers/row-writer.ts'
import { WorkerPool } from '../workers/worker-pool.ts'
import type { WithAgent } from './agent.ts'
import { cacheBytesOf } from './node-setup.ts'

export interface WithWorkers extends WithAgent {
  readonly workers: WorkerPool
  /** Writes the rows of plugins. */
  readonly writer: RowWriter
  /** As text. Workers start before this node has a name, and read it here. */
  readonly nodeId: SharedArrayBuffer
}

export async function launchWorkers(node: WithAgent): Promise<WithWorkers> {
  const { setup, services, agent, database } = node
  const { config } = setup
  const count = await listenersOnOnePort(config.workers)
  if (count < config.workers) node.options.report('ports cannot be shared on this platform: 1 worker')
  const counters = new PostgresCounters({ database, isAway: () => agent.isAway(), clock: services.clock })
  const writer = createWriter(node)
  const nodeId = new SharedArrayBuffer(36)
  const workers = new WorkerPool({
    count,
    listen: listenersOf(config, listenerSettings.proxy),
    streamListen: config.stream_listen ?? [],
    catalog: agent.catalog,
    balancing: node.upstreams,
    permits: node.permits,
    countBatch: new UsedUpLimits((asks) => counters.count(asks), services.clock).count,
    stallLimitMs: config.worker_timeout,
    answerLimits: () => answerLimits(setup.config['cluster.ack_timeout']),
    apisMax: config['metrics.apis_max'],
    rowWriter: writer,
    writeLines: node.logs.write,
    vaultFiles: () => node.vaultSources().files,
    setup: {
      cacheBytes: cacheBytesOf(config).workers / count,
      nodeId,
      reusePort: count > 1,
      ticketKeys: Buffer.from(services.random.hex(48), 'hex'),
      freshness: node.staleness?.deadline,
      proxy: setup.proxy,
      version: node.version,
    },
    services,
  })
  node.life.resources.use('workers', workers).launch()
  node.later.workers = workers
  return { ...node, workers, writer, nodeId }
}

function createWriter({ agent, database, setup, services }: WithAgent): RowWriter {
  return rowWriter({
    store: agent.store,
    entities: () => entitiesOf(setup.plugins),
    publish: (written, waitMs) => agent.publish(written, waitMs),
    ackTimeoutMs: () => setup.config['cluster.ack_timeout'],
    keyring: database.keyring,
    logger: services.logger.scope('node'),
  })
}
