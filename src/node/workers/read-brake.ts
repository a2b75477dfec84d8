// Slows all input of a worker whose memory is exhausted and still growing. Thousands of open connections can
// each deliver a large read in one turn of the event loop, faster than stalled transfers can be ended.

import type { Socket } from 'node:net'
import type { Clock } from '../../base/clock.ts'
import { nextTurn } from '../../base/event-loop.ts'
import { continueReads, suspendReads } from '../../base/node-internals/suspended-reads.ts'
import { type MemoryBudget, sweepMs } from '../../base/threads/memory-budget.ts'

/** An exhausted node may grow by this much between two stops, so that transfers can still finish. */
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
  follow(
    budget: Pick<MemoryBudget, 'isExhausted' | 'usedBytes' | 'socketBytes' | 'sockets' | 'stages'>,
  ): void {
    const { isExhausted, usedBytes, socketBytes, sockets, stages } = budget
    const mayRebound = isExhausted && usedBytes - socketBytes < stages.fullBytes
    const slackBytes = mayRebound ? Math.max(stepBytes, socketBytes * reboundPart) : stepBytes
    this.#allowedBytes = Math.min(this.#allowedBytes, usedBytes + slackBytes)
    if (this.#isHolding || !isExhausted || usedBytes <= this.#allowedBytes) return
    for (const socket of sockets) {
      suspendReads(socket)
      this.#suspended.add(socket)
    }
    this.#isHolding = true
    this.#clock.after(sweepMs, () => {
      this.#isHolding = false
      this.#allowedBytes = Math.max(this.#allowedBytes, budget.usedBytes + stepBytes)
      this.#release()
    })
  }

  #release(): void {
    if (this.#isHolding || this.#suspended.size === 0) return
    for (const socket of this.#suspended.values().take(socketsPerTurn).toArray()) {
      this.#suspended.delete(socket)
      continueReads(socket)
    }
    void nextTurn().then(() => this.#release())
  }
}
