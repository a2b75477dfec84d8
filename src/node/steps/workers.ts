// Launches the threads that proxy. They open their ports only when the configuration is complete (proxy.ts).

import { isUdp } from '../../base/net/listener.ts'
import { replyLimits } from '../../cluster/reply-limits.ts'
import type { RowWriter } from '../../datastore/rows/row-writer.ts'
import { CounterQueue } from '../../limits/counters/counter-queue.ts'
import { UsedUpLimits } from '../../limits/counters/used-up-limits.ts'
import { listenerSettings, listenersOf } from '../../settings/listeners.ts'
import { dictionarySizes } from '../../settings/shared-dicts.ts'
import { listenersOnOnePort } from '../host/ports.ts'
import { workingDirAt } from '../host/working-dir.ts'
import type { SourcePortFile } from '../workers/source-port-file.ts'
import { WorkerPool } from '../workers/worker-pool.ts'
import type { WithAgent } from './agent.ts'
import { cacheBytesOf } from './node-setup.ts'

export interface WithWorkers extends WithAgent {
  readonly workers: WorkerPool
  /** Writes the rows of plugins. */
  readonly writer: RowWriter
  readonly counters: CounterQueue
  /** Undefined without a UDP listener. */
  readonly sourcePorts: SourcePortFile | undefined
  /** The id as ASCII text in shared memory. Workers start before this node has a name, and read it here. */
  readonly nodeId: SharedArrayBuffer
  /** Like `nodeId`. */
  readonly clusterId: SharedArrayBuffer
}

export async function launchWorkers(node: WithAgent): Promise<WithWorkers> {
  const { setup, services, agent, datastore, memory } = node
  const { config } = setup
  const count = await listenersOnOnePort(config.workers)
  if (count < config.workers) node.options.report('ports cannot be shared on this platform: 1 worker')
  const counters = new CounterQueue({
    countAll: datastore.countAll,
    isUnreachable: () => agent.isUnreachable(),
    clock: services.clock,
  })
  const writer = datastore.writerOf(agent)
  const nodeId = new SharedArrayBuffer(36)
  const clusterId = new SharedArrayBuffer(36)
  const sourcePorts = node.udpListeners.length > 0 ? await openSourcePorts(node) : undefined
  const workers = new WorkerPool({
    count,
    listen: listenersOf(config, listenerSettings.proxy),
    streamListen: [
      ...(config.stream_listen ?? []).filter((listener) => !isUdp(listener)),
      ...node.udpListeners,
    ],
    catalog: agent.catalog,
    balancing: node.upstreams,
    permits: node.permits,
    countBatch: new UsedUpLimits((...args) => counters.count(...args), services.clock).count,
    stallLimitMs: config.worker_timeout,
    answerLimits: () => replyLimits(setup.config['cluster.ack_timeout']),
    responseCacheBytes: config['proxy.response_cache_size'] * 2 ** 20,
    dictionarySizes: dictionarySizes(config['lua.shared_dicts']),
    apisMax: config['metrics.apis_max'],
    rowWriter: writer,
    writeLines: node.logs.write,
    vaultFiles: () => node.vaultSources().files,
    setup: {
      cacheBytes: cacheBytesOf(config).workers / count,
      memoryLedger: memory.ledger.buffer,
      nodeId,
      clusterId,
      reusePort: count > 1,
      ticketKeys: Buffer.from(services.random.hex(48), 'hex'),
      freshness: agent.cluster.deadline,
      logThreshold: node.logs.threshold.memory,
      proxy: setup.proxy,
      sourcePorts: sourcePorts?.table,
      version: node.version,
    },
    services,
  })
  node.lifecycle.resources.use('workers', workers).launch()
  node.laterParts.workers = workers
  // Under memory pressure, the response cache is released too, even if a child process (a job) causes the
  // pressure.
  memory.onPressure(
    () => memory.use.usedBytes > memory.thresholds.high && workers.responseCache.releaseMemory(),
  )
  return { ...node, workers, writer, counters, sourcePorts, nodeId, clusterId }
}

async function openSourcePorts({ setup, services, lifecycle }: WithAgent): Promise<SourcePortFile> {
  const { SourcePortFile } = await import('../workers/source-port-file.ts')
  const file = new SourcePortFile(workingDirAt(setup.config.working_dir).sourcePortFile, services)
  await file.start()
  return lifecycle.resources.use('source ports', file)
}
