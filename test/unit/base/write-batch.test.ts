import { setImmediate as turnOver } from 'node:timers/promises'
import { expect } from 'chai'
import { holdMs, WriteBatch } from '../../../src/base/write-batch.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('a write batch', () => {
  const flushed: string[] = []
  const named = (name: string) => ({ flush: () => void flushed.push(name) })
  afterEach(() => void flushed.splice(0))

  it('flushes in order at the end of the event-loop iteration', async () => {
    const batch = new WriteBatch(new ManualClock())
    batch.add(named('a'))
    await Promise.resolve()
    batch.add(named('b'))
    expect(flushed).deep.equal([])
    await turnOver()
    expect(flushed).deep.equal(['a', 'b'])
  })

  it('leaves writes that are added during a flush to the next iteration', async () => {
    const batch = new WriteBatch(new ManualClock())
    batch.add({
      flush: () => {
        flushed.push('first')
        batch.add(named('later'))
      },
    })
    await turnOver()
    expect(flushed).deep.equal(['first'])
    await turnOver()
    expect(flushed).deep.equal(['first', 'later'])
  })

  describe('while connections arrive', () => {
    let clock: ManualClock
    let batch: WriteBatch
    beforeEach(() => {
      clock = new ManualClock()
      batch = new WriteBatch(clock)
    })

    /** Runs an event loop iteration for each entry. Returns the flushes of each iteration. */
    async function run(turns: { tookMs?: number; accepts?: false }[]) {
      const results: string[] = []
      await new Promise<void>((resolve) => {
        const begin = (index: number) => {
          if (index > 0) results.push(flushed.splice(0).join(''))
          const turn = turns[index]
          if (!turn) return resolve()
          clock.advance(turn.tookMs ?? 0)
          if (turn.accepts !== false) batch.onAccept()
          batch.add(named(`${index}`))
          setImmediate(begin, index + 1)
        }
        begin(0)
      })
      return results
    }

    it('delays no write for single connections', async () => {
      expect(await run([{}, { accepts: false }, {}])).deep.equal(['0', '1', '2'])
    })

    it('delays all socket writes once two connections are accepted in a row, until none is waiting', async () => {
      expect(await run([{}, {}, {}, { accepts: false }])).deep.equal(['0', '', '', '123'])
    })

    it('still flushes during a flood, but less often if event loop iterations are long', async () => {
      const turns = [{}, { tookMs: 100 }, { tookMs: 199 + holdMs }, { tookMs: 1 }, {}, { tookMs: holdMs }]
      expect(await run(turns)).deep.equal(['0', '', '', '123', '', '45'])
    })
  })
})
