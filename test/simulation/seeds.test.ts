// Runs random fault schedules from a fixed set of seeds, so that a failure comes from the change at hand.
// `npm run simulate` tries new ones.
import { expect } from 'chai'
import { planOf } from './plan.ts'
import { failureOf } from './report.ts'
import { runPlan } from './run.ts'
import { shrink } from './shrink.ts'

/** Fails with the shrunk plan, and with the command that replays it. */
async function checkSeed(seed: number, hybrid = false): Promise<void> {
  const plan = planOf({ seed, hybrid })
  const outcome = await runPlan(plan)
  if (!outcome.violation) return
  const shrunk = await shrink(plan, outcome, 60)
  const { lines } = await runPlan(shrunk.plan, 'lines')
  throw new Error(failureOf(shrunk, lines, `npm run simulate -- --seed ${seed}${hybrid ? ' --hybrid' : ''}`))
}

describe('simulated cluster', () => {
  it('keeps all invariants in seeds 1 to 10', async () => {
    for (let seed = 1; seed <= 10; seed++) await checkSeed(seed)
  })

  it('keeps all invariants in seeds 11 to 120 @slow', async () => {
    for (let seed = 11; seed <= 120; seed++) await checkSeed(seed)
  })

  it('keeps all invariants with data planes in seeds 1 to 5', async () => {
    for (let seed = 1; seed <= 5; seed++) await checkSeed(seed, true)
  })

  it('keeps all invariants with data planes in seeds 6 to 70 @slow', async () => {
    for (let seed = 6; seed <= 70; seed++) await checkSeed(seed, true)
  })

  it('does not mistake an old cache entry for the result of a newer read that is still in flight @slow', () =>
    checkSeed(1475))

  it('announces its plugins again after a failover during a full reload @slow', () => checkSeed(7544, true))

  it('counts a node with a lost row for a writer whose own row is lost too @slow', () => checkSeed(5154))

  it('reports a node with a lost row as lagging in a key activation that is the first write after a failover @slow', () =>
    checkSeed(7439))

  it('replays a seed identically @slow', async () => {
    for (const seed of [3, 61]) {
      const [one, other] = [await runPlan(planOf({ seed }), 'hash'), await runPlan(planOf({ seed }), 'lines')]
      expect(other.hash).to.equal(one.hash)
      expect(other.turns).to.equal(one.turns)
      expect(other.lines).to.not.deep.equal([])
    }
  })
})
