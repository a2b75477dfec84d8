import { expect } from 'chai'
import { minuteMs, TrafficSamples } from '../../../src/features/activity/traffic-samples.ts'
import { BusiestCounts, countsOf, requestsIn } from '../../../src/proxy/stats/traffic-counts.ts'

describe('traffic samples', () => {
  const [one, other] = ['00000000-0000-4000-8000-00000000000a', '00000000-0000-4000-8000-000000000000']
  const totalsOf = (requests: number) => ({
    counts: countsOf(0, 0, [requests]),
    gatewayBuckets: [requests],
    unrouted: 2 * requests,
  })

  /** In minute n, the first route gets n requests, and the other route gets one. */
  const samplesAfter = (minutes: number) => {
    const samples = new TrafficSamples(0, totalsOf(0))
    let total = 0
    for (let minute = 1; minute <= minutes; minute++) {
      const routes = new BusiestCounts()
      for (const id of [other, ...Array(minute).fill(one)]) routes.count(id, 200, 1)
      samples.addRoutes(routes.take())
      samples.addTargets([[7, countsOf(0, 0, [minute])]])
      total += minute + 1
      samples.update(minute * minuteMs, totalsOf(total))
    }
    return { samples, total }
  }
  const requestsOf = (samples: TrafficSamples, route?: string) =>
    samples.read(route).minutes.map(({ counts }) => requestsIn(counts))

  it('have the requests of each minute, in total and by route', () => {
    const { samples } = samplesAfter(3)
    expect(requestsOf(samples)).to.deep.equal([2, 3, 4, 0])
    expect(requestsOf(samples, one)).to.deep.equal([1, 2, 3, 0])
    expect(requestsOf(samples, other)).to.deep.equal([1, 1, 1, 0])
    expect(requestsOf(samples, '00000000-0000-0000-0000-000000004000')).to.deep.equal([0, 0, 0, 0])
  })

  it('are summed starting with the minute that contains a given time', () => {
    const { seconds, all, unrouted, routes } = samplesAfter(10).samples.readSince(7.5 * minuteMs)
    expect([seconds, requestsIn(all), unrouted]).to.deep.equal([180, 30, 60])
    expect(routes.map(([id, counts]) => [id, requestsIn(counts)])).to.deep.equal([
      [one, 8 + 9 + 10],
      [other, 3],
    ])
  })

  it('have the recent requests of each target', () => {
    const trafficOf = samplesAfter(10).samples.readTargets()
    expect(requestsIn(trafficOf(7).counts)).to.equal(7 + 8 + 9 + 10)
    expect(trafficOf(7).perSecond).to.equal(10 / 60)
    expect(trafficOf(8)).to.deep.equal({ counts: [], perSecond: 0 })
  })

  it('cover one hour, count five minutes as recent, and two for the rate', () => {
    const { samples, total } = samplesAfter(90)
    samples.update(90.5 * minuteMs, totalsOf(total + 89))
    const { minutes, recent } = samples.read()
    expect([minutes.length, minutes[0]?.at, minutes.at(-1)?.seconds]).to.deep.equal([60, 31 * minuteMs, 30])
    expect(requestsIn(recent.counts)).to.equal(88 + 89 + 90 + 91 + 89)
    expect(recent.perSecond).to.equal((91 + 89) / 90)
    const routes = samples
      .readRoutes()
      .map(({ id, counts, perSecond }) => [id, requestsIn(counts), perSecond])
    expect(routes).to.deep.equal([
      [one, 87 + 88 + 89 + 90, 1],
      [other, 4, 1 / 90],
    ])
  })

  it('drop minutes of the future after the clock was set back', () => {
    const { samples, total } = samplesAfter(10)
    samples.update(2.5 * minuteMs, totalsOf(total))
    expect(samples.read().minutes.map(({ at }) => at / minuteMs)).to.deep.equal([0, 1, 2])
  })
})
