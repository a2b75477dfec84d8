import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { yieldToEventLoop } from '../../../src/base/event-loop.ts'
import type { Row } from '../../../src/base/json.ts'
import { packRows } from '../../../src/catalog/packed-rows.ts'
import { PendingLoad } from '../../../src/catalog/pending-load.ts'
import { until } from '../../support/wait.ts'

describe('a pending load', () => {
  const ids = Array.from({ length: 40 }, (_, i) => `r${i}`)

  /** Has two chunks, whose rows take 0.1 ms each. */
  function slowLoad() {
    const calls: string[] = []
    const builder = {
      add(row: Row) {
        calls.push(row.id as string)
        return row
      },
      commit: () => void calls.push('commit'),
    }
    const clock = { ...systemClock, monotonic: () => calls.length * 0.1 }
    const load = new PendingLoad(new Map([['routes', builder]]), clock)
    for (const chunk of [ids.slice(0, 20), ids.slice(20)]) {
      const rows = chunk.map((id) => ({ id }))
      for (const packed of packRows('routes', rows)) load.addInSlices(packed)
    }
    return { load, calls }
  }

  it('yields to the event loop within a chunk', async () => {
    const { load, calls } = slowLoad()
    let longest = 0
    while (calls.length < ids.length) {
      const before = calls.length
      await yieldToEventLoop()
      longest = Math.max(longest, calls.length - before)
    }
    await load.built
    expect(calls).to.deep.equal(ids)
    expect(longest).to.be.at.most(4)
  })

  it('adds each row once if it is finished within a chunk', async () => {
    const { load, calls } = slowLoad()
    await until(() => calls.length > 0, { pause: yieldToEventLoop })
    expect([...load.finish().rows('routes').keys()]).to.deep.equal(ids)
    await load.built
    expect(calls).to.deep.equal([...ids, 'commit'])
  })
})
