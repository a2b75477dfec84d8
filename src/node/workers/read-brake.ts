// Slows all input of a worker under critical memory pressure, while the node is still growing. Thousands of
// open connections can each deliver a large read in one turn of the event loop, faster than stalled transfers
// can be ended.

import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { yieldToEventLoop } from '../../base/event-loop.ts'
import { continueReads, suspendReads } from '../../base/node-internals/suspended-reads.ts'
import { type MemoryBudget, type MemoryUse, sweepMs } from '../../base/threads/memory-budget.ts'
import { Pressure } from '../../base/threads/memory-pressure.ts'

/** The node may grow by this much between two stops, so that transfers can still finish. */
const stepBytes = 2 ** 20

/**
 * A read moves bytes from the kernel into the process, and the kernel's count falls only later. So while
 * socket buffers drain, the use may rebound by this part of them, as long as the process itself has room.
 */
const reboundPart = 1 / 4

/** Sockets that are read again in one turn. */
const socketsPerTurn = 32

export class ReadBrake {
  readonly #clock: Clock
  /** In the order in which they are read again, so that every socket gets its turn. */
  readonly #suspended = new Set<Socket>()
  #allowedBytes = 0
  #isHolding = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Call it after each measurement. */
  follow(budget: Pick<MemoryBudget, 'pressure' | 'usedBytes' | 'use' | 'sockets' | 'thresholds'>): void {
    const { pressure, usedBytes, use, sockets, thresholds } = budget
    const isCritical = pressure >= Pressure.critical
    const mayRebound = isCritical && usedBytes - use.socketBytes < thresholds.high
    const slackBytes = mayRebound ? Math.max(stepBytes, use.socketBytes * reboundPart) : stepBytes
    this.#allowedBytes = Math.min(this.#allowedBytes, trafficBytesOf(use) + slackBytes)
    if (this.#isHolding || !isCritical || trafficBytesOf(use) <= this.#allowedBytes) return
    for (const socket of sockets) {
      suspendReads(socket)
      this.#suspended.add(socket)
    }
    this.#isHolding = true
    this.#clock.after(sweepMs, () => {
      this.#isHolding = false
      this.#allowedBytes = Math.max(this.#allowedBytes, trafficBytesOf(budget.use) + stepBytes)
      this.#release()
    })
  }

  #release(): void {
    if (this.#isHolding || this.#suspended.size === 0) return
    for (const socket of this.#suspended.values().take(socketsPerTurn).toArray()) {
      this.#suspended.delete(socket)
      continueReads(socket)
    }
    void yieldToEventLoop().then(() => this.#release())
  }
}

/** The memory that reading from sockets can add to. Another program's growth is no reason to stop reading. */
function trafficBytesOf({ ownBytes, socketBytes, sharedBytes }: MemoryUse): number {
  return ownBytes + socketBytes + sharedBytes
}
