// A worker thread that counts requests as fast as it can, or stops in the middle of one. Started by
// counting-threads.test.ts.
import { parentPort, workerData } from 'node:worker_threads'
import { type Clock, systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { LocalCounters } from '../../../src/limits/counters/local-counters.ts'
import type { Ask, Tally } from '../../../src/plugins/api/host.ts'

export interface CountingTask {
  readonly buffer: SharedArrayBuffer
  readonly owner: number
  readonly ask: Ask
  readonly times: number
  /** Index 0 holds the start signal. Index 1 holds how often the threads have read the time. */
  readonly shared: SharedArrayBuffer
  /** True if the thread never releases the lock. */
  readonly hangs: boolean
}

const { buffer, owner, ask, times, shared, hangs } = workerData as CountingTask
const signals = new Int32Array(shared)
/** The number of clock readings, by all threads together, that make one second. */
const readingsPerSecond = 4000
const clock: Clock = {
  ...systemClock,
  // The clock is read while the lock is held.
  now() {
    if (hangs) {
      parentPort?.postMessage('holds')
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
    }
    return Math.floor(Atomics.add(signals, 1, 1) / readingsPerSecond) * 1000
  },
}

const counters = new LocalCounters({ buffer, owner, clock, logger: silentLogger })
parentPort?.postMessage('ready')
Atomics.wait(signals, 0, 0)
const tallies: Tally[] = []
for (let i = 0; i < times; i++) tallies.push(await counters.take(ask))
parentPort?.postMessage(tallies)
