// Connects a worker's memory budget to the read throttle, the socket buffers and the streams' high-water
// mark.

import { getDefaultHighWaterMark, setDefaultHighWaterMark } from 'node:stream'
import type { MemoryBudget } from '../../base/threads/memory-budget.ts'
import { type MemoryMeterOptions, startMemoryBudget } from '../host/memory-watch.ts'
import { ReadThrottle } from './read-throttle.ts'
import { SocketBufferLimiter } from './socket-buffer-limiter.ts'

/**
 * @param awaitedResponses  returns the number of the worker's requests that are waiting for an upstream
 *   response
 */
export function startWorkerMemory(
  options: MemoryMeterOptions,
  workers: number,
  awaitedResponses: () => number,
): MemoryBudget {
  const readThrottle = new ReadThrottle(options.clock)
  const bufferLimiter = new SocketBufferLimiter(options.clock, workers, awaitedResponses)
  const defaultHighWaterMark = getDefaultHighWaterMark(false)
  const onMeasured = (memory: MemoryBudget) => {
    // New sockets and streams then apply backpressure after one chunk.
    setDefaultHighWaterMark(false, Math.min(defaultHighWaterMark, memory.chunkBytes))
    bufferLimiter.update(memory)
    readThrottle.update(memory)
  }
  return startMemoryBudget(options, onMeasured, {
    onTracked: (socket) => bufferLimiter.add(socket),
    // The other workers have about as many as this one.
    awaitedResponses: () => awaitedResponses() * workers,
  })
}
