// Regression tests for seeds that have failed, reduced to the parts that the failure needs.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'chai'
import { type Plan, planOf } from '../plan.ts'
import { runPlan } from '../run.ts'

/** Shrunk plans that have failed, as they were generated at the time. `what` describes the failure. */
const failed: readonly { readonly what: string; readonly plan: Plan }[] = JSON.parse(
  readFileSync(join(import.meta.dirname, 'failed-plans.json'), 'utf8'),
)

describe('simulated cluster with a seed that failed before', () => {
  it('sends no write after the workload has ended (217)', () => {
    for (let seed = 200; seed < 300; seed++) {
      const { operations, warmUpMs, unrestMs } = planOf({ seed })
      for (const { atMs } of operations) expect(atMs).to.be.at.most(warmUpMs + unrestMs)
    }
  })

  it('does not resume a generation whose registration the node has not applied (8999) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 8999, plain: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('reloads without an error if the log has lost changes that a receipt records (3657) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 3657, plain: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('follows no empty cluster while it finishes its requests after a stop (1255) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 1255, plain: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('finishes a request to an upstream that another history has replaced (4344) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 4344, plain: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('applies no late push whose range contains the head of a new history (9684) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 9684, hybrid: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('announces its plugins again after another node has written its row back (311) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 311, hybrid: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('reports a node as lagging whose lost registration is detected only during the delivery of a write (563) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 563, hybrid: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('announces its plugins again after a failover that it has not detected (8025) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 8025, hybrid: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('registers a sponsored data plane only once (2140) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 2140, hybrid: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('serves no page as a sponsor whose copy was deleted during the transfer (3216) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 3216, hybrid: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('catches up from a restarted control plane whose copy is ahead of its receipt (4221) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 4221, hybrid: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  it('starts with a transferred copy that lacks a change that Postgres has lost (4305) @slow', async () => {
    const { violation, lines } = await runPlan(planOf({ seed: 4305, hybrid: true }), 'lines')
    expect(violation, lines.join('\n')).to.equal(undefined)
  })

  for (const { what, plan } of failed)
    it(`keeps all invariants: ${what} (${plan.seed}) @slow`, async () => {
      const { violation, lines } = await runPlan(plan, 'lines')
      expect(violation, lines.join('\n')).to.equal(undefined)
    })
})
