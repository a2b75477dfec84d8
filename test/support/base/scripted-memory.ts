// A real memory budget whose measurements a test sets.
import type { Clock } from '../../../src/base/clock.ts'
import {
  MemoryBudget,
  type MemoryBudgetOptions,
  type MemoryUse,
} from '../../../src/base/threads/memory-budget.ts'
import { pressureThresholds } from '../../../src/settings/memory-plan.ts'

const mb = 2 ** 20

/** The use at each level of pressure, for a node with 256 MB. */
export const usedMbOf = { none: 100, moderate: 180, high: 198, severe: 210, critical: 220, extreme: 230 }

export class ScriptedMemory extends MemoryBudget {
  /** The result of the next measurement. By default, the node itself holds all that has no other owner. */
  readonly next: { -readonly [K in keyof Omit<MemoryUse, 'ownBytes'>]: MemoryUse[K] } & { ownBytes?: number }

  constructor(clock: Clock, options: Partial<MemoryBudgetOptions> = {}) {
    const next = {
      limitBytes: 256 * mb,
      usedBytes: usedMbOf.none * mb,
      jobBytes: 0,
      writerBytes: undefined,
      socketBytes: 0,
      sharedBytes: 0,
      transfers: 0,
    }
    const measure = () => ({ ownBytes: next.usedBytes - next.jobBytes - next.socketBytes, ...next })
    super({ clock, thresholdsOf: pressureThresholds, measure, ...options })
    this.next = next
    this.start()
  }

  /** @param transfers  by default, enough to be the cause of the use */
  enter(level: keyof typeof usedMbOf, transfers = 64): void {
    this.next.transfers = transfers
    this.next.usedBytes = usedMbOf[level] * mb
    this.measure()
  }
}
