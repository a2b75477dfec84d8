import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { ReturnRecorder } from '../../../../src/cluster/membership/return-recorder.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

describe('ReturnRecorder', () => {
  const returned = { name: 'n30', life: 7 }

  /** Sixty nodes. A write reaches their logs after 200 ms, unless its node is cut off from the datastore. */
  const make = (cutOff: readonly string[] = []) => {
    const clock = new ManualClock()
    const writers: string[] = []
    const nodes: ReturnRecorder[] = Array.from({ length: 60 }, (_, rank) => {
      const self = `n${rank}`
      const rejoin = async (name: string, life: number) => {
        writers.push(self)
        if (cutOff.includes(self)) throw new Error('away')
        const row = { name, life, status: 'alive' }
        clock.after(200, () => {
          for (const node of nodes) node.onApplied([{ position: 9, old: row, new: row }])
        })
      }
      const memberRank = () => ({ members: 60, rank })
      return new ReturnRecorder({
        registry: { rejoin },
        self: () => self,
        memberRank,
        clock,
        logger: silentLogger,
      })
    })
    const seeReturn = (forMs: number) => {
      for (const node of nodes) node.onReturned(returned)
      clock.advance(forMs)
    }
    return { clock, writers, nodes, seeReturn }
  }

  it('writes once when 60 nodes see a failed member return', () => {
    const { writers, seeReturn } = make()
    seeReturn(100_000)
    expect(writers).to.deep.equal(['n30'])
  })

  it('lets other nodes try one after the other until one write succeeds', () => {
    const { writers, seeReturn } = make(['n30', 'n0'])
    seeReturn(100_000)
    expect(writers).to.deep.equal(['n30', 'n0', 'n1'])
  })

  it('writes once in 30 s for a member that keeps failing and returning', () => {
    const { writers, seeReturn } = make()
    for (let i = 0; i < 10; i++) seeReturn(4000)
    expect(writers).to.deep.equal(['n30', 'n30'])
  })

  it('leaves no timer after the stop', () => {
    const { nodes, clock } = make()
    nodes[0]?.onReturned(returned)
    nodes[0]?.stop()
    expect(clock.pending).to.equal(0)
  })
})
