import { expect } from 'chai'
import { sumArrays } from '../../../../src/base/threads/shared-counters.ts'
import { counterCount, ProxyCounters } from '../../../../src/proxy/stats/proxy-counters.ts'

describe('ProxyCounters', () => {
  it('counts every status, and all invalid ones together', () => {
    const counters = new ProxyCounters()
    for (const status of [100, 200, 200, 599, 600, 999, 99, Number.NaN]) counters.countResponse(status)
    expect([...counters.responses]).to.deep.equal([
      [100, 1],
      [200, 2],
      [599, 1],
      ['other', 4],
    ])
  })

  it('keeps statuses, latencies and other counters apart, to the last number', () => {
    const numbers = new Float64Array(counterCount)
    const counters = new ProxyCounters(numbers)
    counters.countResponse(999)
    for (const latency of ['proxy', 'upstream', 'request'] as const) counters.observeLatency(latency, 1e9)
    counters.countFailure('exhausted')
    expect([...numbers].filter((number) => number !== 0)).to.deep.equal([1, 1, 1, 1e9, 1, 1e9, 1, 1e9])
    expect(numbers.at(-1)).to.equal(1e9)
  })

  it('adds up over threads, and resets only gauges when a thread ends', () => {
    const arrays = [new Float64Array(counterCount), new Float64Array(counterCount)]
    for (const array of arrays) {
      const counters = new ProxyCounters(array)
      counters.add('active', 1)
      counters.add('requests', 1)
      counters.countResponse(204)
      counters.observeLatency('upstream', 7)
    }
    new ProxyCounters(arrays[0]).resetGauges()
    const all = new ProxyCounters(sumArrays(arrays))
    expect([all.get('active'), all.get('requests'), all.responses.get(204)]).to.deep.equal([1, 2, 2])
    expect([all.latency('upstream').count, all.latency('upstream').sum]).to.deep.equal([2, 14])
  })
})
