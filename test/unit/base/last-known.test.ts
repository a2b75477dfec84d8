import { expect } from 'chai'
import { systemClock as clock } from '../../../src/base/clock.ts'
import { LastKnown } from '../../../src/base/last-known.ts'

describe('a last known value', () => {
  it('is updated by a late result, and survives a failed read and an outage', async () => {
    const late = Promise.withResolvers<string>()
    let reads = 0
    let isUnreachable = false
    const read = () => (reads++ === 0 ? late.promise : Promise.reject(new Error('refused')))
    const known = new LastKnown({ read, isUnreachable: () => isUnreachable, waitMs: 1, clock })
    expect([await known.read(), await known.read(), reads]).to.deep.equal([undefined, undefined, 1])
    late.resolve('late')
    await new Promise(setImmediate)
    expect([await known.read(), reads]).to.deep.equal(['late', 2])
    isUnreachable = true
    expect([await known.read(), reads]).to.deep.equal(['late', 2])
    expect(await known.readFresh().catch(String)).to.equal('Error: refused')
  })
})
