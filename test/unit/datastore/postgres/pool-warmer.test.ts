import { expect } from 'chai'
import { yieldToEventLoop } from '../../../../src/base/event-loop.ts'
import { keepPoolWarm } from '../../../../src/datastore/postgres/pool-warmer.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

/** Nodes that start together on a server with 100 connections. Each has a listener besides its pool. */
function startNodes(count: number, poolSize = 10) {
  const clock = new ManualClock()
  const server = { pools: Array<number>(count).fill(1), others: 0, peak: 0 }
  const used = () => server.pools.reduce((sum, size) => sum + size + 1, server.others)
  for (const node of server.pools.keys()) {
    const pool = {
      size: () => server.pools[node] as number,
      readLoad: async () => used() / 100,
      keepWarm: (warm: number) => {
        server.pools[node] = warm
        server.peak = Math.max(server.peak, used())
      },
    }
    void keepPoolWarm(pool, poolSize, clock, new AbortController().signal)
  }
  const run = async (seconds: number) => {
    for (let second = 0; second < seconds; second++) {
      await yieldToEventLoop()
      clock.advance(1000)
    }
  }
  return { server, run }
}

describe('keepPoolWarm', () => {
  it('keeps four connections, or as many as the pool may have', async () => {
    for (const [poolSize, warm] of [
      [10, 4],
      [2, 2],
    ]) {
      const { server, run } = startNodes(3, poolSize)
      await run(5)
      expect(server.pools).to.deep.equal([warm, warm, warm])
    }
  })

  it('leaves a quarter of the connections free, however many nodes start together @slow', async () => {
    for (let count = 1; count <= 37; count++) {
      const { server, run } = startNodes(count)
      await run(40)
      expect(server.peak, `${count} nodes`).to.be.at.most(75)
    }
  })

  it('gives up spare connections while the server is short of connections', async () => {
    const { server, run } = startNodes(1)
    await run(5)
    server.others = 80
    await run(35)
    expect(server.pools).to.deep.equal([1])
    server.others = 0
    await run(35)
    expect(server.pools).to.deep.equal([4])
  })
})
