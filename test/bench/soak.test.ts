import { expect } from 'chai'
import { UnexpectedResponse } from './everyday/connection.ts'
import { Tally } from './soak/tally.ts'
import type { Usage } from './soak/usage.ts'
import { type Reading, verdictOf } from './soak/verdict.ts'

const [quickMs, slowMs] = [500, 20_000]

/** Returns the readings of an hour with 500 writes a minute. Only the first node changes. */
function readingsOf(change: (minute: number) => Partial<Usage> = () => ({})): Reading[] {
  const usual = { residentMb: 300, heapMb: 80, handles: 500, sockets: 450, threads: 12 }
  return Array.from({ length: 60 }, (_, minute) => ({
    atMs: minute * 60_000,
    usages: [{ ...usual, ...change(minute) }, usual],
    events: 1000,
    writes: 500 * minute,
  }))
}

function tallyOf(error: Error, tookMs: number, times = 1): Tally {
  const tally = new Tally()
  for (let i = 0; i < times; i++) tally.fail('load', 'HTTP/2', error)
  tally.endRound({ tookMs, hasFault: false })
  return tally
}

describe('evaluation of a soak test run', () => {
  const timeout = new UnexpectedResponse('timed out', 504)

  it('passes if memory grows only in the first half', () => {
    const readings = readingsOf((minute) => ({ residentMb: 100 + 8 * Math.min(minute, 30) }))
    expect(verdictOf(new Tally(), readings).hasPassed).to.equal(true)
  })

  it('fails if memory or open files grow in the second half', () => {
    const readings = readingsOf((minute) => ({ residentMb: 300 + minute, handles: 500 + minute }))
    const { hasPassed, text } = verdictOf(new Tally(), readings)
    expect(hasPassed).to.equal(false)
    expect(text).to.include('Failed: "resident MB" of node 1 has grown; "open files" of node 1 has grown.')
  })

  it('fails if the idle memory grows in the second half', () => {
    const textOf = (mbs: number[]) => {
      const atRest = mbs.map((mb, i) => ({ atMs: i * 600_000, budgetsMb: [mb, 200] }))
      return verdictOf(new Tally(), readingsOf(), undefined, atRest).text
    }
    expect(textOf([100, 120, 130, 140, 141, 140])).to.include('Passed')
    expect(textOf([100, 110, 120, 130, 140, 150])).to.include('Failed: "MB at rest" of node 1 has grown.')
  })

  it('fails if sockets or threads grow, or the change log is not pruned', () => {
    const readings = readingsOf((minute) => ({ sockets: 450 + minute, threads: 12 + minute }))
    const unpruned = readings.map((reading) => ({ ...reading, events: reading.writes }))
    expect(verdictOf(new Tally(), unpruned).text).to.include(
      'Failed: "sockets" of node 1 has grown; "threads" of node 1 has grown; the change log has grown.',
    )
  })

  it('allows the node with two workers more growth, up to its own bound', () => {
    const passes = (mbPerMinute: number) => {
      const readings = readingsOf((minute) => ({ residentMb: 300 + mbPerMinute * minute }))
      const swapped = readings.map((reading) => ({ ...reading, usages: reading.usages.toReversed() }))
      return verdictOf(new Tally(), swapped).hasPassed
    }
    expect([passes(1), passes(10)]).to.deep.equal([true, false])
  })

  it('does not evaluate growth in a short run, and reports that', () => {
    const readings = readingsOf((minute) => ({ residentMb: 100 * minute })).slice(0, 6)
    expect(verdictOf(new Tally(), readings).text).to.match(/Passed: .* too short to judge growth/)
  })

  it('tolerates a failed change during an injected fault, but not a stale response or a failed proxy request', () => {
    const passes = (of: 'load' | 'change', status: number) => {
      const tally = new Tally()
      tally.fail(of, 'a key', new UnexpectedResponse('other', status))
      tally.endRound({ tookMs: quickMs, hasFault: true })
      return verdictOf(tally, readingsOf()).hasPassed
    }
    expect([passes('change', 503), passes('change', 200), passes('load', 503)]).to.deep.equal([
      true,
      false,
      false,
    ])
  })

  it('fails if most writes report a lagging node', () => {
    const tally = Object.assign(new Tally(), { writes: 100, incomplete: 51 })
    expect(verdictOf(tally, readingsOf()).text).to.include('Failed: most writes named a lagging node')
  })

  it('fails for a wrong body or a rejected caller, however slow the round was', () => {
    for (const status of [200, 401]) {
      const { text } = verdictOf(tallyOf(new UnexpectedResponse('other', status), slowMs), readingsOf())
      expect(text).to.include('1 wrong responses').and.include('Failed')
    }
  })

  it('tolerates a timeout or a closed connection only in a slow round', () => {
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
