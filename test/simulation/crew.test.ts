// Tests running simulation seeds in child processes.
import { expect } from 'chai'
import { ChildProcessRunner } from './crew.ts'
import { runBlock } from './tally.ts'

describe('child process of the simulation', () => {
  it('finds the same violations as the parent process', async () => {
    const hand = new ChildProcessRunner()
    try {
      const sums = [await hand.run({ from: 1, count: 2 }), await hand.run({ from: 3, count: 1 })]
      expect(sums).to.deep.equal([
        await runBlock({ from: 1, count: 2 }),
        await runBlock({ from: 3, count: 1 }),
      ])
      expect(hand.used().cpuMs).to.be.above(0)
    } finally {
      hand.stop()
    }
  })
})
