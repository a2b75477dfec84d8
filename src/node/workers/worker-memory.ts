// Connects a worker's memory budget to the read brake, the socket buffers and the streams' high-water mark.

import { getDefaultHighWaterMark, setDefaultHighWaterMark } from 'node:stream'
import type { MemoryBudget } from '../../base/threads/memory-budget.ts'
import { type MemoryMeterOptions, startMemoryBudget } from '../host/memory-watch.ts'
import { ReadBrake } from './read-brake.ts'
import { SocketSqueeze } from './socket-squeeze.ts'

/** @param awaitedResponses  returns the worker's requests that wait for their service */
export function startWorkerMemory(
  options: MemoryMeterOptions,
  workers: number,
  awaitedResponses: () => number,
): MemoryBudget {
  const brake = new ReadBrake(options.clock)
  const squeeze = new SocketSqueeze(options.clock, workers, awaitedResponses)
  const usualHighWaterMark = getDefaultHighWaterMark(false)
  const onMeasured = (memory: MemoryBudget) => {
    // New sockets and streams then ask for a pause after one chunk.
    setDefaultHighWaterMark(false, Math.min(usualHighWaterMark, memory.chunkBytes))
    squeeze.follow(memory)
    brake.follow(memory)
  }
  return startMemoryBudget(options, onMeasured, (socket) => squeeze.add(socket))
}
