import { expect } from 'chai'
import { NodeLifecycle } from '../../../src/node/steps/node-lifecycle.ts'

describe('a node that is quitting without a deadline', () => {
  it('gets the deadline of a later SIGTERM', () => {
    const calls: unknown[] = []
    const lifecycle = new NodeLifecycle()
    lifecycle.begin({
      shutDown: async (...args) => void calls.push(args),
      limitQuit: (ms) => void calls.push(['limit', ms]),
      abortRequests: () => void calls.push('abort'),
    })
    lifecycle.stop('quit')
    lifecycle.stop('quit', 60_000)
    expect(calls).to.deep.equal([
      ['quit', 0],
      ['limit', 60_000],
    ])
  })
})
