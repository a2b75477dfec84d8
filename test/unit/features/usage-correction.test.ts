import { expect } from 'chai'
import { chooseCorrector, correctSharedUsage } from '../../../src/features/limit-usage/correction.ts'

describe('the correction of a shared count', () => {
  /** @param reads  the nodes that reply to each read */
  function correctWith(...reads: string[][]) {
    const read = async () => {
      const answering = reads.shift()
      return new Map(
        ['a', 'b'].map((node) => [
          node,
          answering?.includes(node) ? { periods: {}, isOutdated: false } : undefined,
        ]),
      )
    }
    return correctSharedUsage(async () => ({}), read)
  }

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

  it('is delegated to a 0.8.0 node only if that node supports it, and no newer node has the counts', () => {
    const periods = { day: { limit: 1, spent: 0, reserved: 0, remaining: 1, resets_at: 0 } }
    const usages = new Map([
      ['silent', undefined],
      ['control plane', { periods: {}, isOutdated: false }],
      ['old', { periods, isOutdated: true }],
    ])
    expect(chooseCorrector(usages, { spent: 0 })).to.equal('old')
    expect(chooseCorrector(usages, { periods: { day: { spent: 0 } } })).to.equal(undefined)
    expect(chooseCorrector(usages.set('new', { periods, isOutdated: false }), { spent: 0 })).to.equal('new')
  })
})
