import { expect } from 'chai'
import {
  chooseCorrector,
  correctSharedUsage,
  type NodeUsage,
} from '../../../src/features/limit-usage/correction.ts'

describe('the correction of a shared count', () => {
  const usageOf = (spent: number, correctedAt = [1000]) => ({
    periods: { day: { limit: 9, spent, reserved: 0, remaining: 9 - spent, resets_at: 0 } },
    correctedAt,
  })
  const rounds = {
    correction: { spent: 0 },
    hasSingleStore: false,
    isNameUnverified: false,
    correct: async () => usageOf(0, [1000]),
    findNodesOfStore: async () => ['a', 'b', 'no markers, the same server'],
  }

  /** @param reads  the nodes that reply to each read */
  function correctWith(...reads: string[][]) {
    const queryAllWorkers = async () => {
      const answering = reads.shift()
      return new Map(['a', 'b'].map((node) => [node, answering?.includes(node) ? usageOf(0) : undefined]))
    }
    return correctSharedUsage({ ...rounds, queryAllWorkers })
  }

  it('reports a node with Redis unless it has the correction or uses the corrected server', async () => {
    const usages = new Map<string, NodeUsage>([
      ['corrected, and used since', usageOf(3, [1000])],
      ['no markers, the same server', usageOf(3, [0])],
      ['no markers, another server', usageOf(0, [0])],
      ['control plane', { ...usageOf(0), periods: {} }],
    ])
    const laggingWith = async (hasSingleStore: boolean) =>
      (await correctSharedUsage({ ...rounds, hasSingleStore, queryAllWorkers: async () => usages }))?.delivery
        .lagging
    expect(await laggingWith(false)).to.deep.equal(['no markers, another server'])
    expect(await laggingWith(true)).to.deep.equal([])
  })

  it('is written for an unverified name unless it would change nothing on any node', async () => {
    const isWritten = async (spent: number, other: ReturnType<typeof usageOf> | undefined) => {
      let writes = 0
      const queryAllWorkers = async () => new Map(Object.entries({ one: usageOf(0), other }))
      const correct = async () => usageOf(writes++)
      await correctSharedUsage({
        ...rounds,
        correction: { spent },
        isNameUnverified: true,
        queryAllWorkers,
        correct,
      })
      return writes > 0
    }
    expect(await isWritten(0, usageOf(0))).to.equal(false)
    for (const [spent, other] of [
      [1, usageOf(0)],
      [0, usageOf(1)],
      [0, undefined],
    ] as const)
      expect(await isWritten(spent, other)).to.equal(true)
  })

  it('reports no node if all nodes have read the count before and after it', async () => {
    const result = await correctWith(['a', 'b'], ['a', 'b'])
    expect(result?.delivery).to.deep.equal({ applied: 2, of: 2, lagging: [] })
  })

  it('reports a node that has recovered between the reads, and so has restored the old count', async () => {
    const result = await correctWith(['a'], ['a', 'b'])
    expect(result?.delivery).to.deep.equal({ applied: 1, of: 2, lagging: ['b'] })
  })

  it('reports a node that has failed between the reads', async () => {
    const result = await correctWith(['a', 'b'], ['b'])
    expect(result?.delivery).to.deep.equal({ applied: 1, of: 2, lagging: ['a'] })
  })

  it('is delegated to a node that has reached the counters', () => {
    const usages = new Map([
      ['silent', undefined],
      ['control plane', { ...usageOf(0), periods: {} }],
    ])
    expect(chooseCorrector(usages)).to.equal(undefined)
    expect(chooseCorrector(usages.set('proxy', usageOf(0)))).to.equal('proxy')
  })
})
