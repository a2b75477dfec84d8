// The agent as a worker calls it: it counts requests for all nodes, writes rows for plugins, and writes the log.

import type { Writer } from '../../plugin-api/plugin.ts'
import type { CountBatch } from '../../plugin-kit/limits/batch.ts'
import { CountersAway, WriteFailed } from '../host/errors.ts'
import { byEntity, type RowWriter } from './row-writer.ts'
import { type CallFailure, type ThreadPort, ThreadRpc } from './thread-rpc.ts'
import type { WorkerLogLine } from './worker-protocol.ts'

export interface AgentMethods extends RowWriter {
  readonly count: CountBatch
  log(line: WorkerLogLine): void
}

export interface AgentClient {
  readonly count: CountBatch
  readonly writer: Writer
  /** @throws if a field can't be cloned */
  log(line: WorkerLogLine): void
}

/** @param methods  called by the agent */
export function createAgentClient(port: ThreadPort, methods: object = {}): AgentClient {
  const agent = new ThreadRpc<AgentMethods>(port, methods, toError)
  return {
    count: (requests) => agent.call('count', requests),
    writer: byEntity({
      read: (...args) => agent.call('read', ...args),
      update: (...args) => agent.call('update', ...args),
      insert: (...args) => agent.call('insert', ...args),
      exchange: (...args) => agent.call('exchange', ...args),
      remove: (...args) => agent.call('remove', ...args),
    }),
    log: (line) => agent.notify('log', line),
  }
}

function toError({ method, message, code }: CallFailure): Error {
  return method === 'count' ? new CountersAway(message) : new WriteFailed(message, code)
}
