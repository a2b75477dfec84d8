// Aggregates the results of many simulation seeds.
import { SituationCounts } from './marks.ts'
import type { PlanOptions } from './plan.ts'
import { planOf } from './plan.ts'
import { runPlan } from './run.ts'

/** A range of consecutive seeds, with the options for their plans. */
export interface Block extends Omit<PlanOptions, 'seed'> {
  readonly from: number
  readonly count: number
}

/** The result of a block. It is plain data, so that it can be sent between processes. */
export interface BlockResult {
  readonly seeds: number
  /** The seeds that have failed. */
  readonly failed: readonly number[]
  /** The planned number, summed over all seeds. */
  readonly nodes: number
  readonly faults: number
  readonly writes: number
  readonly simulatedMs: number
  /** The covered situations, and how often each occurred. */
  readonly marks: readonly (readonly [string, number])[]
}

export async function runBlock({ from, count, ...options }: Block): Promise<BlockResult> {
  const tally = new Tally()
  for (let seed = from; seed < from + count; seed++) {
    const plan = planOf({ ...options, seed })
    const { violation, spanMs, marks } = await runPlan(plan)
    tally.add({
      seeds: 1,
      failed: violation ? [seed] : [],
      nodes: plan.nodes,
      faults: plan.faults.length,
      writes: plan.operations.length,
      simulatedMs: spanMs,
      marks: [...marks],
    })
  }
  return tally.sum
}

export class Tally {
  readonly marks = new SituationCounts()
  #counts = { seeds: 0, nodes: 0, faults: 0, writes: 0, simulatedMs: 0 }
  readonly #failed: number[] = []

  add({ failed, marks, ...counts }: BlockResult): void {
    for (const name of Object.keys(this.#counts) as (keyof typeof counts)[]) {
      this.#counts[name] += counts[name]
    }
    this.#failed.push(...failed)
    this.marks.add(new Map(marks))
  }

  get sum(): BlockResult {
    return { ...this.#counts, failed: this.#failed, marks: [...this.marks.counts] }
  }
}
