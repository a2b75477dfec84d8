// Sends a worker's lines to the agent, which writes them.
import type { WriteLines } from '../../base/logs/line-buffer.ts'
import { countLines } from '../../base/logs/line-sink.ts'
import type { PluginHost } from '../../plugins/api/host.ts'
import { FailureLog } from '../../plugins/kit/failure-log.ts'
import { waitingBytesMax } from '../../plugins/kit/logging/log-writer.ts'
import { droppedMessage } from '../../plugins/kit/logging/record-queue.ts'
import type { AgentClient } from './agent-client.ts'

/** The agent confirms lines only after so many bytes, since each reply wakes the worker. */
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
  let askedBytes = 0
  let confirmedBytes = 0
  return (target, bytes) => {
    if (sentBytes - confirmedBytes + bytes.length > waitingBytesMax) {
      dropped.add(countLines(bytes), 'the main thread is too busy')
      return
    }
    sentBytes += bytes.length
    if (sentBytes - askedBytes < confirmEveryBytes) {
      agent.postLines(target, bytes)
      return
    }
    const asked = sentBytes
    const confirm = () => {
      confirmedBytes = asked
    }
    askedBytes = asked
    agent.sendLines(target, bytes).then(confirm, confirm)
  }
}
