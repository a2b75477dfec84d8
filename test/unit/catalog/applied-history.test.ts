import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect } from 'chai'
import { AppliedHistory } from '../../../src/catalog/applied-history.ts'

describe('the applied history', () => {
  const follower = { waitForPosition: async () => {}, checkHead() {}, reset() {} }

  it('makes callers wait for the load that follows a reset', async () => {
    const history = new AppliedHistory(follower)
    let hasReturned = false
    const waiting = history.whenLoaded().then(() => {
      hasReturned = true
    })
    history.isLoaded = true
    history.reset()
    await setImmediate()
    expect(hasReturned).to.equal(false)
    history.isLoaded = true
    history.load.resolve()
    await waiting
  })

  it('gives callers the error of a load that fails', async () => {
    const history = new AppliedHistory(follower)
    const error = new Error('connection lost')
    history.load.reject(error)
    expect(await history.whenLoaded().catch((caught) => caught)).to.equal(error)
  })

  it('keeps nothing of a wait that has ended @slow', async () => {
    setFlagsFromString('--expose-gc')
    const result = new WeakRef({})
    const history = new AppliedHistory({
      ...follower,
      waitForPosition: async () => result.deref() as undefined,
    })
    await history.waitForPosition(1, 0)
    await setImmediate()
    runInNewContext('gc')()
    expect([result.deref(), history.resets]).to.deep.equal([undefined, 0])
  })
})
