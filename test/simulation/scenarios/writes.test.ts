import { expect } from 'chai'
import { type Scenario, scenario } from './scenario.ts'

describe('response to a write in a simulated cluster', () => {
  it('counts the nodes that have the write, although the writer has reloaded since', () =>
    scenario(3, (parts) => jumpWhileAnswering(parts)))

  it('counts the nodes that have the write after a reload that switches to another history @slow', () =>
    scenario(3, (parts) => {
      const { node, change, strike, run } = parts
      change(node(1))
      run(1000)
      strike('tail lost', 0)()
      run(4000)
      jumpWhileAnswering(parts)
    }))

  it('counts nodes that seemed to have failed to a node without a name', () =>
    scenario(
      2,
      ({ world, node, change, strike, run }) => {
        const { name } = node(1)
        const end = strike('takeover', 0, 0.9, 0)
        world.scheduler.runUntil(() => node(1).name !== name, 12_000, 10)
        run(300)
        const told = change(node(1))
        run(1100)
        expect(told.answer).to.deep.equal({ applied: 2, of: 3, lagging: [name] })
        end()
      },
      { heartbeatIntervalMs: 4000 },
    ))

  it('may report all nodes as lagging if the writer was forced out and has not returned', () =>
    scenario(
      2,
      ({ node, change, strike, run }) => {
        const end = strike('forced out while away', 0, 0)
        run(4000)
        end()
        // Its heartbeat was under way, and the next one is far away.
        run(3200)
        const told = change(node(1))
        run(500)
        expect(told.answer).to.deep.equal({ applied: 0, of: 1, lagging: [node(2).name] })
      },
      { heartbeatIntervalMs: 4000 },
    ))

  it('does not count a node that stopped while the datastore was down', () =>
    scenario(2, ({ node, change, strike, run }) => {
      const end = strike('datastore down')
      run(3000)
      const restart = strike('leave', 0.9)
      run(5000)
      end()
      run(1500)
      const told = change(node(1))
      run(2000)
      expect(told.answer).to.include({ applied: 1, of: 1 })
      restart()
    }))
})

/** All nodes apply a write, whose writer gets the commit's response late, after a full reload. */
function jumpWhileAnswering({ world, node, change, changeInDatastore, run }: Scenario): void {
  const slow = ['10.0.0.2', '10.0.0.3'].map((host) => world.network.slow(host, '10.0.0.1', 300))
  const { position } = node(1).applied
  const told = change(node(1))
  world.scheduler.runUntil(() => node(1).applied.position > position, 500, 1)
  // More changes than a node applies event by event.
  changeInDatastore(90)
  run(900)
  for (const end of slow) end()
  expect(told.answer).to.deep.equal({ applied: 3, of: 3, lagging: [] })
}
