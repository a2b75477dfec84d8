// Request counters in this process' memory, for tests without a node.
import { type Clock, systemClock } from '../../../src/base/clock.ts'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import type { CounterQueue } from '../../../src/limits/counters/counter-queue.ts'
import { LocalCounters, localCountersBuffer } from '../../../src/limits/counters/local-counters.ts'
import { UsedUpLimits } from '../../../src/limits/counters/used-up-limits.ts'
import type { Counters } from '../../../src/plugins/api/host.ts'

/** Returns the function by which the workers of a node count in `queue`. */
export function batchesOf(queue: CounterQueue, clock: Clock) {
  return new UsedUpLimits((...args) => queue.count(...args), clock).count
}

/** Creates a worker's counters. Cluster counters are local, too, unless given. */
export function testCounters({
  clock = systemClock,
  buffer = localCountersBuffer(1000),
  logger = silentLogger,
  ...given
}: Partial<Counters & ConstructorParameters<typeof LocalCounters>[0]> = {}): Counters {
  const local = new LocalCounters({ buffer, owner: 1, clock, logger })
  return { local, cluster: local, ...given }
}
