// Commands that run until Ctrl-C, which counts as success.
import { once } from 'node:events'

/**
 * Resolves when `work` does, or when the process is interrupted or its output closed.
 * @param work  not awaited after an interruption; its signal is aborted
 */
export async function untilInterrupted(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const interrupt = new AbortController()
  const { signal } = interrupt
  const stop = () => interrupt.abort()
  process.on('SIGINT', stop).on('SIGTERM', stop)
  process.stdout.on('error', stop)
  try {
    await Promise.race([work(signal), once(signal, 'abort')])
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop)
    process.stdout.off('error', stop)
  }
}
