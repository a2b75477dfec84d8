// Slows all input of a worker under critical memory pressure, while the node's memory use is still growing.
// Thousands of open connections can each deliver a large read in one event loop iteration, faster than
// stalled transfers can be aborted.

import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { yieldToEventLoop } from '../../base/event-loop.ts'
import { continueReads, suspendReads } from '../../base/node-internals/suspended-reads.ts'
import { type MemoryBudget, type MemoryUse, sweepMs } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'

/** Memory use may grow by this much between two pauses, so that transfers can still finish. */
const stepBytes = 2 ** 20

/**
 * A read moves bytes from the kernel into the process, and the kernel's count falls only later. So while
 * socket buffers drain, memory use may rebound by this fraction of them, as long as the process itself has
 * free memory.
 */
const reboundFraction = 1 / 4

/** The number of sockets that are resumed in one event loop iteration. */
const socketsPerTick = 32

export class ReadThrottle {
  readonly #clock: Clock
  /** In the order in which they are resumed, so that every socket gets its turn. */
  readonly #suspended = new Set<Socket>()
  #allowedBytes = 0
  #isPaused = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call it after each measurement. */
  update(budget: Pick<MemoryBudget, 'pressure' | 'usedBytes' | 'use' | 'sockets' | 'thresholds'>): void {
    const { pressure, usedBytes, use, sockets, thresholds } = budget
    const isCritical = pressure >= Pressure.critical
    const mayRebound = isCritical && usedBytes - use.socketBytes < thresholds.high
    const slackBytes = mayRebound ? Math.max(stepBytes, use.socketBytes * reboundFraction) : stepBytes
    this.#allowedBytes = Math.min(this.#allowedBytes, trafficBytesOf(use) + slackBytes)
    if (this.#isPaused || !isCritical || trafficBytesOf(use) <= this.#allowedBytes) return
    for (const socket of sockets) {
      suspendReads(socket)
      this.#suspended.add(socket)
    }
    this.#isPaused = true
    this.#clock.after(sweepMs, () => {
      this.#isPaused = false
      this.#allowedBytes = Math.max(this.#allowedBytes, trafficBytesOf(budget.use) + stepBytes)
      this.#resumeSockets()
    })
  }

  #resumeSockets(): void {
    if (this.#isPaused || this.#suspended.size === 0) return
    for (const socket of this.#suspended.values().take(socketsPerTick).toArray()) {
      this.#suspended.delete(socket)
      continueReads(socket)
    }
    void yieldToEventLoop().then(() => this.#resumeSockets())
  }
}

/** The memory that reading from sockets can add to. Another program's growth is no reason to stop reading. */
function trafficBytesOf({ ownBytes, socketBytes, sharedBytes }: MemoryUse): number {
  return ownBytes + socketBytes + sharedBytes
}
