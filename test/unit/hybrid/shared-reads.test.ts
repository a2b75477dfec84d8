import { expect } from 'chai'
import { SharedReads } from '../../../src/hybrid/shared-reads.ts'

describe('reads that data planes share', () => {
  it('never give a caller the result of a read that began before its call', async () => {
    const shared = new SharedReads()
    let [head, reads] = [1, 0]
    const read = async () => {
      reads++
      return head
    }
    const first = shared.read('head', read)
    head = 2
    const waiting = Array.from({ length: 100 }, () => shared.read('head', read))
    expect(await first).to.equal(1)
    expect(new Set(await Promise.all(waiting))).to.deep.equal(new Set([2]))
    expect(reads).to.equal(2)
  })

  it('read again for those who waited behind a read that failed', async () => {
    const shared = new SharedReads()
    const outcomes = await Promise.allSettled([
      shared.read('head', () => Promise.reject(new Error('away'))),
      shared.read('head', async () => 7),
    ])
    expect(outcomes[0].status).to.equal('rejected')
    expect(outcomes[1]).to.deep.equal({ status: 'fulfilled', value: 7 })
    expect(await shared.read('head', async () => 8)).to.equal(8)
  })
})
