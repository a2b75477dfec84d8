// The agent as a worker calls it: it counts requests for all nodes, writes rows for plugins, and writes the
// logs.

import type { LogTarget, WriteLines } from '../../base/logs/line-buffer.ts'
import { type CallFailure, type ThreadPort, ThreadRpc } from '../../base/threads/thread-rpc.ts'
import type { RowWriter } from '../../datastore/rows/row-writer.ts'
import type { PermitOrder } from '../../limits/concurrency/permit-client.ts'
import type { Writer } from '../../plugins/api/host.ts'
import type { CountBatch } from '../../plugins/kit/limits/batch.ts'
import { CountersAway } from '../../plugins/kit/limits/errors.ts'
import { WriteFailed } from '../host/errors.ts'
import { byEntity } from './row-writer.ts'
import type { WorkerLogLine } from './worker-protocol.ts'

export interface AgentMethods extends RowWriter {
  readonly count: CountBatch
  readonly writeLines: WriteLines
  orderPermits(orders: readonly PermitOrder[]): void
  log(line: WorkerLogLine): void
}

export interface AgentClient {
  readonly postLines: WriteLines
  /** Like `postLines`, and resolves once the agent has taken these lines and all earlier ones. */
  readonly sendLines: (target: LogTarget, bytes: Uint8Array) => Promise<void>
  readonly count: CountBatch
  readonly writer: Writer
  readonly orderPermits: (orders: readonly PermitOrder[]) => void
  /** @throws if a field can't be cloned */
  log(line: WorkerLogLine): void
}

/** @param methods  called by the agent */
export function createAgentClient(port: ThreadPort, methods: object = {}): AgentClient {
  const agent = new ThreadRpc<AgentMethods>(port, methods, toError)
  return {
    count: (requests) => agent.call('count', requests),
    writer: byEntity(agent.forward(['read', 'update', 'insert', 'exchange', 'remove'])),
    orderPermits: (orders) => agent.notify('orderPermits', orders),
    postLines: (target, bytes) => agent.notify('writeLines', target, bytes),
    sendLines: (target, bytes) => agent.call('writeLines', target, bytes),
    log: (line) => agent.notify('log', line),
  }
}

function toError({ method, message, code }: CallFailure): Error {
  return method === 'count' ? new CountersAway(message) : new WriteFailed(message, code)
}
