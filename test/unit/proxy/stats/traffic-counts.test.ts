import { expect } from 'chai'
import {
  BusiestCounts,
  figuresOf,
  quantileOf,
  routeBoundsMs,
  routesMax,
} from '../../../../src/proxy/stats/traffic-counts.ts'

describe('counts of routes', () => {
  it('distinguish server errors from client errors, and estimate the latency', () => {
    const counts = new BusiestCounts()
    for (const status of [200, 399, 400, 499, 500]) counts.count('a', status, 15)
    expect(figuresOf(counts.get('a') ?? [], routeBoundsMs)).to.deep.equal({
      requests: 5,
      errors: 1,
      client_errors: 2,
      p50_ms: 17.5,
      p99_ms: 24.9,
    })
  })

  it('keep a route that gets busy among 100,000 quiet ones, and bound the others @slow', () => {
    const counts = new BusiestCounts()
    for (let i = 0; i < 100_000; i++) {
      counts.count(`quiet ${i}`, 200, 1)
      if (i >= 50_000 && i % 100 === 0) counts.count('busy', 200, 1)
    }
    expect(counts.get('quiet 50000')).to.equal(undefined)
    const [first, ...others] = counts.take()
    expect([first?.[0], figuresOf(first?.[1] ?? [], routeBoundsMs).requests]).to.deep.equal(['busy', 500])
    expect(others).to.have.length(routesMax - 1)
    expect(counts.take()).to.deep.equal([])
  })

  it('give no quantile without values, and the last bound for values beyond it', () => {
    expect(quantileOf([0, 0, 0], [10, 20], 0.5)).to.equal(null)
    expect(quantileOf([0, 0, 4], [10, 20], 0.5)).to.equal(20)
  })
})
