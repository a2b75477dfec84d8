import { expect } from 'chai'
import { type Scenario, scenario } from './scenario.ts'

describe('reads of the log in a simulated cluster @slow', () => {
  /** Returns how often each node reads the log within `forMs` after `act`. */
  function readsAfter({ world, run }: Scenario, forMs: number, act: () => void): number[] {
    const reads = () => world.nodes.map(({ agent }) => agent.follower.counts().pulls)
    const before = reads()
    act()
    run(forMs)
    return reads().map((count, i) => count - (before[i] as number))
  }

  it('are rare after a write, also on the writing node', () =>
    scenario(3, (parts) => {
      // Each statement of a write can take 40 ms.
      const writes = Array.from({ length: 20 }, () =>
        readsAfter(parts, 200, () => parts.change(parts.node(1))),
      )
      // A heartbeat can see the new head before the commit has returned.
      expect(writes.filter(([writer]) => writer).length).to.be.below(3)
      // Latencies are drawn at random, so a notification sometimes overtakes the announcement.
      const others = writes.flatMap((reads) => reads.slice(1))
      expect(others.filter((reads) => reads > 0).length).to.be.below(others.length / 4)
    }))

  it('happen immediately on all nodes if no node made the change', () =>
    scenario(3, (parts) => {
      expect(readsAfter(parts, 50, () => parts.changeInDatastore(1))).to.deep.equal([1, 1, 1])
    }))
})
