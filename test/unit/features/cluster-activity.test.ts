import { expect } from 'chai'
import { ClusterActivity, type ClusterActivityDeps } from '../../../src/features/activity/cluster-activity.ts'
import { latencyBoundsMs } from '../../../src/proxy/stats/proxy-counters.ts'
import { countsOf } from '../../../src/proxy/stats/traffic-counts.ts'

/** @param requests  their number by the upper bound of their bucket */
function bucketsOf(requests: Readonly<Record<number, number>>): number[] {
  return latencyBoundsMs.map((bound) => requests[bound] ?? 0)
}

async function latenciesOf(total: readonly number[], gatewayBuckets: readonly number[]) {
  const value = { minutes: [], recent: { counts: countsOf(0, 0, total), perSecond: 0 }, gatewayBuckets }
  const cluster = { name: 'a', queryAll: async () => new Map([['a', { value }]]) }
  const traffic = await new ClusterActivity({ cluster } as unknown as ClusterActivityDeps).traffic(undefined)
  return [traffic.recent.p99_ms, traffic.gateway_p99_ms]
}

describe("the gateway's part of the latency", () => {
  it('never exceeds the total latency, although rejected requests count only in the total', async () => {
    const latencies = await latenciesOf(bucketsOf({ 1: 98, 2500: 2 }), bucketsOf({ 1: 48, 2500: 2 }))
    expect(latencies).to.deep.equal([1750, 1750])
  })

  it('keeps a lower value, and is unknown if no request went upstream', async () => {
    const total = bucketsOf({ 100: 100 })
    expect(await latenciesOf(total, bucketsOf({ 10: 100 }))).to.deep.equal([99.5, 9.95])
    expect(await latenciesOf(total, [])).to.deep.equal([99.5, null])
  })
})
