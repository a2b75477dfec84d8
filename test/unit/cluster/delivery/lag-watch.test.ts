import { expect } from 'chai'
import { LagWatch } from '../../../../src/cluster/delivery/lag-watch.ts'

describe('LagWatch', () => {
  /**
   * Each step has the applied position, the time at which it was seen, the head, and the current time, in
   * seconds.
   */
  function lagsAfter(...steps: (readonly [number, number, number, number])[]) {
    const watch = new LagWatch()
    for (const [applied, at, head, now] of steps)
      watch.record([{ name: 'a', applied, atMs: at * 1000 }], head, now * 1000)
    return watch.lags
  }

  it('reports a node that still lacks a change five seconds later, until it has it', () => {
    expect(lagsAfter([3, 0, 4, 0], [3, 4, 4, 4])).to.deep.equal([])
    expect(lagsAfter([2, 0, 4, 0], [3, 5, 9, 5])).to.deep.equal([{ name: 'a', applied: 3, forMs: 5000 }])
    expect(lagsAfter([3, 0, 4, 0], [3, 5, 4, 5], [4, 6, 4, 6])).to.deep.equal([])
  })

  it('reports no node that is always a little behind', () => {
    expect(lagsAfter([3, 0, 4, 1], [8, 10, 9, 11], [15, 20, 16, 21])).to.deep.equal([])
  })

  it('reports no node for an old heartbeat', () => {
    expect(lagsAfter([3, 0, 4, 1], [3, 0, 4, 9])).to.deep.equal([])
  })

  it('forgets a position that a restore has removed', () => {
    expect(lagsAfter([3, 0, 9, 0], [3, 10, 4, 10])).to.deep.equal([])
  })
})
