// Sends a worker's lines to the agent, which writes them.
import type { LogTarget, WriteLines } from '../../base/line-buffer.ts'
import { countLines } from '../../base/line-sink.ts'
import type { PluginHost } from '../../plugin-api/plugin.ts'
import { FailureLog } from '../../plugin-kit/failure-log.ts'
import { waitingBytesMax } from '../../plugin-kit/logging/log-writer.ts'
import { droppedSentence } from '../../plugin-kit/logging/record-queue.ts'

/**
 * Returns a function that drops lines while the agent is too far behind, since a message port has no limit.
 * @param send  resolves once the agent has taken the lines
 */
export function lineRelay(
  send: (target: LogTarget, bytes: Uint8Array) => Promise<void>,
  services: Pick<PluginHost, 'clock' | 'logger'>,
): WriteLines {
  const dropped = new FailureLog(services, droppedSentence, (dropped) => ({ dropped }))
  let sentBytes = 0
  return (target, bytes) => {
    if (sentBytes + bytes.length > waitingBytesMax) {
      dropped.add(countLines(bytes), 'the main thread is too busy')
      return
    }
    const release = () => {
      sentBytes -= bytes.length
    }
    sentBytes += bytes.length
    send(target, bytes).then(release, release)
  }
}
