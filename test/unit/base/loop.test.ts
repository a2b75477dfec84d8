import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { every } from '../../../src/base/loop.ts'

describe('a loop', () => {
  it('starts no round once it is stopped', () => {
    let rounds = 0
    const loop = every(systemClock, async () => void rounds++)
    loop.stop()
    loop.start()
    expect(rounds).to.equal(0)
  })

  it('pauses for the time that each round returns, unless woken, and ends when a round returns no pause', async () => {
    const pauses: number[] = []
    const sleep = async (ms: number, signal?: AbortSignal) => void pauses.push(signal?.aborted ? 0 : ms)
    const wanted = [20, 30, 40]
    const round = async () => {
      if (wanted[0] === 30) loop.wake()
      return wanted.shift()
    }
    const loop = every({ ...systemClock, sleep }, round, () => 10)
    loop.start()
    await new Promise(setImmediate)
    expect(pauses).to.deep.equal([10, 20, 0, 40])
  })
})
