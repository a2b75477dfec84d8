import { expect } from 'chai'
import { UnexpectedResponse } from './everyday/connection.ts'
import { Tally } from './steady/tally.ts'
import { type Reading, verdictOf } from './steady/verdict.ts'

const [quickMs, slowMs] = [500, 20_000]

/** Returns the readings of an hour. */
function readingsOf(change: (minute: number) => Partial<Reading> = () => ({})): Reading[] {
  const usual = { residentMb: 300, heapMb: 80, handles: 500, sockets: 450, threads: 12 }
  return Array.from({ length: 60 }, (_, minute) => ({ ...usual, atMs: minute * 60_000, ...change(minute) }))
}

function tallyOf(error: Error, roundMs: number, times = 1): Tally {
  const tally = new Tally()
  for (let i = 0; i < times; i++) tally.fail('HTTP/2', error)
  tally.endRound(roundMs)
  return tally
}

describe('verdict on a steady node', () => {
  const timeout = new UnexpectedResponse('timed out', 504)

  it('passes if memory grows only in the first half', () => {
    const readings = readingsOf((minute) => ({ residentMb: 100 + 8 * Math.min(minute, 30) }))
    expect(verdictOf(new Tally(), readings).hasPassed).to.equal(true)
  })

  it('fails if memory or open files grow in the second half', () => {
    const readings = readingsOf((minute) => ({ residentMb: 300 + minute, handles: 500 + minute }))
    const { hasPassed, text } = verdictOf(new Tally(), readings)
    expect(hasPassed).to.equal(false)
    expect(text).to.include('Failed: "resident MB" has grown; "open files" has grown.')
  })

  it('fails at a wrong body or a refused caller, however slow the round was', () => {
    for (const status of [200, 401]) {
      const { text } = verdictOf(tallyOf(new UnexpectedResponse('other', status), slowMs), readingsOf())
      expect(text).to.include('1 wrong responses').and.include('Failed')
    }
  })

  it('excuses a timeout or a closed connection only in a slow round', () => {
    for (const error of [timeout, new Error('closed')]) {
      expect(verdictOf(tallyOf(error, slowMs), readingsOf()).hasPassed).to.equal(true)
      expect(verdictOf(tallyOf(error, quickMs), readingsOf()).hasPassed).to.equal(false)
    }
  })

  it('fails if timeouts are frequent, or the run ends early', () => {
    expect(verdictOf(tallyOf(timeout, slowMs, 4), readingsOf()).text).to.include('too slow')
    expect(verdictOf(new Tally(), [], 'the node has ended').text).to.include('Failed: the node has ended')
  })
})
