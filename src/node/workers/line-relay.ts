// Sends a worker's log lines to the agent (the main thread), which writes them.
import type { WriteLines } from '../../base/logs/line-buffer.ts'
import { countLines } from '../../base/logs/line-sink.ts'
import type { PluginHost } from '../../plugins/api/host.ts'
import { FailureLog } from '../../plugins/kit/failure-log.ts'
import { waitingBytesMax } from '../../plugins/kit/logging/log-writer.ts'
import { droppedMessage } from '../../plugins/kit/logging/record-queue.ts'
import type { AgentClient } from './agent-client.ts'

/** The agent confirms lines only after this many bytes, since each reply wakes the worker. */
const confirmEveryBytes = 1024 * 1024

/**
 * Returns a function that drops lines while the agent is too far behind, since a message port has no limit.
 */
export function lineRelay(
  agent: Pick<AgentClient, 'postLines' | 'sendLines'>,
  services: Pick<PluginHost, 'clock' | 'logger'>,
): WriteLines {
  const dropped = new FailureLog(services, droppedMessage, (dropped) => ({ dropped }))
  let sentBytes = 0
  let confirmRequestedAtBytes = 0
  let confirmedBytes = 0
  return (target, bytes) => {
    if (sentBytes - confirmedBytes + bytes.length > waitingBytesMax) {
      dropped.add(countLines(bytes), 'the main thread is too busy')
      return
    }
    sentBytes += bytes.length
    if (sentBytes - confirmRequestedAtBytes < confirmEveryBytes) {
      agent.postLines(target, bytes)
      return
    }
    const offset = sentBytes
    const confirm = () => {
      confirmedBytes = offset
    }
    confirmRequestedAtBytes = offset
    agent.sendLines(target, bytes).then(confirm, confirm)
  }
}
