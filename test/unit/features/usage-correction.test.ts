import { expect } from 'chai'
import { correctSharedUsage } from '../../../src/features/token-usage/correction.ts'

describe('the correction of a shared token count', () => {
  /** @param reads  the nodes that answer each read */
  function correctWith(...reads: string[][]) {
    const read = async () => {
      const answering = reads.shift()
      return new Map(['a', 'b'].map((node) => [node, answering?.includes(node) ? {} : undefined]))
    }
    return correctSharedUsage(async () => ({}), read)
  }

  it('names no node if all have read before and after it', async () => {
    const result = await correctWith(['a', 'b'], ['a', 'b'])
    expect(result?.delivery).to.deep.equal({ applied: 2, of: 2, lagging: [] })
  })

  it('names a node that has recovered between the reads, and so has restored the old count', async () => {
    const result = await correctWith(['a'], ['a', 'b'])
    expect(result?.delivery).to.deep.equal({ applied: 1, of: 2, lagging: ['b'] })
  })

  it('names a node that has failed between the reads', async () => {
    const result = await correctWith(['a', 'b'], ['b'])
    expect(result?.delivery).to.deep.equal({ applied: 1, of: 2, lagging: ['a'] })
  })
})
