import { setImmediate } from 'node:timers/promises'
import { expect } from 'chai'
import { SharedReads } from '../../../src/hybrid/shared-reads.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('reads that data planes share', () => {
  it('never give a caller the result of a read that began before its call', async () => {
    const shared = new SharedReads(new ManualClock())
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

  it('give all callers that arrive within the minimum gap one new read at its end', async () => {
    const clock = new ManualClock()
    const shared = new SharedReads(clock)
    const readTime = () => shared.read('head', async () => clock.monotonic(), 50)
    expect(await readTime()).to.equal(0)
    const waiting: Promise<number>[] = []
    for (let i = 0; i < 5; i++) {
      waiting.push(readTime())
      await setImmediate()
      clock.advance(10)
    }
    expect(await Promise.all(waiting)).to.deep.equal([50, 50, 50, 50, 50])
  })

  it('give the failure of a shared read to its callers, and to nobody else', async () => {
    const shared = new SharedReads(new ManualClock())
    const fail = () => shared.read('head', () => Promise.reject(new Error('away')))
    const outcomes = await Promise.allSettled([fail(), fail()])
    // An unhandled rejection would fail the test by now.
    await setImmediate()
    expect(outcomes.map(({ status }) => status)).to.deep.equal(['rejected', 'rejected'])
  })

  it('read again for callers that waited behind a read that failed', async () => {
    const shared = new SharedReads(new ManualClock())
    const outcomes = await Promise.allSettled([
      shared.read('head', () => Promise.reject(new Error('away'))),
      shared.read('head', async () => 7),
    ])
    expect(outcomes[0].status).to.equal('rejected')
    expect(outcomes[1]).to.deep.equal({ status: 'fulfilled', value: 7 })
    expect(await shared.read('head', async () => 8)).to.equal(8)
  })
})
