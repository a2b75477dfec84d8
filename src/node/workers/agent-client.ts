// A worker's client for the agent (the main thread), which counts requests cluster-wide, writes rows for
// plugins, and writes the logs.

import { systemClock, waitAtMost } from '../../base/clock.ts'
import type { LogTarget, WriteLines } from '../../base/logs/line-buffer.ts'
import type { CertificateVerdict } from '../../base/net/rejected-certificates.ts'
import { type ThreadPort, ThreadRpc } from '../../base/threads/thread-rpc.ts'
import type { RowWriter } from '../../datastore/rows/row-writer.ts'
import type { PermitOrder } from '../../limits/concurrency/permit-client.ts'
import type { Writer } from '../../plugins/api/host.ts'
import type { CountBatch, CountFailure, CountOutcome, CountRequest } from '../../plugins/kit/limits/batch.ts'
import { WriteFailed } from '../host/errors.ts'
import { byEntity } from './row-writer.ts'
import type { WorkerLogLine } from './worker-protocol.ts'

/** The reason why a plugin is not ready in a worker. */
export interface PluginFailure {
  readonly plugin: string
  readonly reason: string
  /** True if the plugin's requests are rejected meanwhile. */
  readonly closes: boolean
  /** True if the cause is the server that stores the plugin's counters. */
  readonly isOfStore?: boolean
}

export interface AgentMethods extends RowWriter {
  /** Sets or clears the plugin failure with this key. */
  reportFault(key: string, failure: PluginFailure | undefined): void
  reportCertificate(verdict: CertificateVerdict): void
  /** @param id  identifies the batch in `onCountLate` */
  count(requests: readonly CountRequest[], id: number): Promise<readonly CountOutcome[]>
  readonly writeLines: WriteLines
  /** Requests or releases permits (slots of cluster-wide concurrency limits). */
  orderPermits(orders: readonly PermitOrder[]): void
  /** See `NodeHost.invalidate`. */
  invalidate(hashes: readonly number[]): Promise<void>
  log(line: WorkerLogLine): void
}

export interface AgentClient {
  readonly postLines: WriteLines
  /** Like `postLines`, and resolves once the agent has received these lines and all earlier ones. */
  readonly sendLines: (target: LogTarget, bytes: Uint8Array) => Promise<void>
  readonly count: CountBatch
  /** Passes on the agent's notice that a batch is late. */
  onCountLate(id: number, failures: readonly CountFailure[]): void
  readonly writer: Writer
  readonly reportFault: AgentMethods['reportFault']
  readonly reportCertificate: AgentMethods['reportCertificate']
  readonly orderPermits: (orders: readonly PermitOrder[]) => void
  readonly invalidate: AgentMethods['invalidate']
  /** @throws if a field can't be cloned */
  log(line: WorkerLogLine): void
}

/** The agent has its own timeout, but its thread can be busy. */
const invalidationLimitMs = 1000

/** @param methods  called by the agent */
export function createAgentClient(port: ThreadPort, methods: object = {}): AgentClient {
  const agent = new ThreadRpc<AgentMethods>(
    port,
    methods,
    ({ message, code }) => new WriteFailed(message, code),
  )
  const lateListeners = new Map<number, Parameters<CountBatch>[1]>()
  let lastBatch = 0
  return {
    count(requests, onLate) {
      const id = ++lastBatch
      lateListeners.set(id, onLate)
      return agent.call('count', requests, id).finally(() => lateListeners.delete(id))
    },
    onCountLate: (id, failures) => lateListeners.get(id)?.(failures),
    writer: byEntity(agent.forward(['read', 'update', 'insert', 'exchange', 'remove'])),
    orderPermits: (orders) => agent.notify('orderPermits', orders),
    async invalidate(hashes) {
      const done = agent.call('invalidate', hashes).catch(() => undefined)
      // Waits in two halves, as in invalidation-stream.ts, so that a pause of the process uses up only the
      // first half.
      for (let half = 0; half < 2; half++) await waitAtMost(systemClock, invalidationLimitMs / 2, done)
    },
    reportFault: (key, failure) => agent.notify('reportFault', key, failure),
    reportCertificate: (verdict) => agent.notify('reportCertificate', verdict),
    postLines: (target, bytes) => agent.notify('writeLines', target, bytes),
    sendLines: (target, bytes) => agent.call('writeLines', target, bytes),
    log: (line) => agent.notify('log', line),
  }
}
