// A real memory budget whose measurements a test sets.
import type { Clock } from '../../../src/base/clock.ts'
import { MemoryBudget, type MemoryBudgetOptions } from '../../../src/base/threads/memory-budget.ts'
import { memoryStages } from '../../../src/settings/memory-plan.ts'

const mb = 2 ** 20

/** The use in each stage of a node with 256 MB. */
export const usedMbOf = { roomy: 100, tight: 180, full: 198, short: 210, exhausted: 220 }

export class ScriptedMemory extends MemoryBudget {
  readonly use: { usedBytes: number; socketBytes: number; transfers: number }

  constructor(clock: Clock, options: Partial<MemoryBudgetOptions> = {}) {
    const use = { usedBytes: usedMbOf.roomy * mb, socketBytes: 0, transfers: 0 }
    super({ clock, stages: memoryStages(256 * mb), measure: () => use, ...options })
    this.use = use
    this.start()
  }

  /** @param transfers  by default, enough to be the cause of the use */
  enter(stage: keyof typeof usedMbOf, transfers = 64): void {
    this.use.transfers = transfers
    this.use.usedBytes = usedMbOf[stage] * mb
    this.measure()
  }
}
