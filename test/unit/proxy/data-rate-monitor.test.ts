import { expect } from 'chai'
import { DataRateMonitor, type MinDataRate } from '../../../src/proxy/inbound/data-rate-monitor.ts'

const pacing: MinDataRate = { graceMs: 1000, bytesPerSecond: 100 }

describe('DataRateMonitor', () => {
  /**
   * Returns when the transfer is found too slow, with a check every 100 ms and this many bytes per interval.
   * Undefined if that does not happen within 100 s.
   */
  function slowAt(bytesPerLook: (at: number) => number, how = pacing): number | undefined {
    const pace = new DataRateMonitor()
    pace.restart(0, 0)
    let bytes = 0
    for (let at = 100; at <= 100_000; at += 100) {
      bytes += bytesPerLook(at)
      if (pace.isTooSlow(bytes, at, how)) return at
    }
    return undefined
  }

  it('reports a stall after the grace period, at any rate', () => {
    expect(slowAt(() => 0)).equal(1000)
    expect(slowAt(() => 0, { ...pacing, bytesPerSecond: 0 })).equal(1000)
  })

  it('counts time from the first check, however late that is', () => {
    const pace = new DataRateMonitor()
    const looks = [1e9, 1e9 + 999, 1e9 + 1000]
    expect(looks.map((at) => pace.isTooSlow(0, at, pacing))).deep.equal([false, false, true])
  })

  it('accepts the minimum rate forever, and a lower one for a while', () => {
    expect(slowAt(() => 5)).equal(2000)
    expect(slowAt(() => 9)).equal(10_000)
    expect(slowAt(() => 10)).equal(undefined)
  })

  it('accepts one byte per grace period without a minimum rate', () => {
    expect(slowAt((at) => (at % 900 === 0 ? 1 : 0), { ...pacing, bytesPerSecond: 0 })).equal(undefined)
  })

  it('allows no pause beyond the grace period after fast data', () => {
    expect(slowAt((at) => (at <= 5000 ? 1_000_000 : 0))).equal(6000)
  })

  it('accepts bursts within the grace period like a steady flow', () => {
    expect(slowAt((at) => (at % 900 === 0 ? 90 : 0))).equal(undefined)
  })

  it('ignores time while no data is expected', () => {
    const pace = new DataRateMonitor()
    pace.restart(0, 0)
    expect(pace.isTooSlow(0, 900, pacing)).equal(false)
    pace.restart(0, 5000)
    expect(pace.isTooSlow(0, 5900, pacing)).equal(false)
    expect(pace.isTooSlow(0, 6000, pacing)).equal(true)
  })
})
