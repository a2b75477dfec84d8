// Runs one plan of the simulation.
import type { Plan } from './plan.ts'
import { inTurn } from './scheduler.ts'
import type { TraceLevel } from './trace.ts'
import { type Outcome, World } from './world.ts'

/** @param kept  how much of the trace the outcome includes */
export async function runPlan(plan: Plan, kept: TraceLevel = 'nothing'): Promise<Outcome> {
  const unhandled: unknown[] = []
  const note = (reason: unknown) => void unhandled.push(reason)
  // Mocha has its own listener, which fails the running test.
  const isAlone = process.listenerCount('unhandledRejection') === 0
  if (isAlone) process.on('unhandledRejection', note)
  try {
    const outcome = await inTurn(() => new World(plan, kept).run())
    await new Promise((resolve) => setImmediate(resolve))
    const [reason] = unhandled
    if (unhandled.length === 0 || outcome.violation) return outcome
    const what = `a promise was rejected, and nobody heard of it: ${String(reason)}`
    return { ...outcome, violation: { claim: 'health', what, atMs: outcome.spanMs } }
  } finally {
    process.off('unhandledRejection', note)
  }
}
