import { expect } from 'chai'
import fc from 'fast-check'
import type { LogFields } from '../../../../src/base/logs/logger.ts'
import { zoneFinder } from '../../../../src/base/net/zones.ts'
import { zoneProblems } from '../../../../src/features/zones/zones.ts'
import type { TargetRow } from '../../../../src/model/entity-rows.ts'
import type { Balancer } from '../../../../src/proxy/balancing/balancer.ts'
import { Balancing } from '../../../../src/proxy/balancing/balancing.ts'
import { HealthMonitor } from '../../../../src/proxy/balancing/health-monitor.ts'
import type { MonitoredUpstream } from '../../../../src/proxy/balancing/monitored-upstream.ts'
import type { TargetAddress } from '../../../../src/proxy/balancing/target-address.ts'
import { seededRandom } from '../../../simulation/chance.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'
import { itHolds } from '../../../support/property.ts'
import { upstreamRow } from '../../../support/proxy/balanced.ts'
import { collect } from '../../../support/proxy/gateway.ts'

type Given = Partial<TargetRow> & { target: string; isDown?: boolean }

const algorithms = ['round-robin', 'least-connections', 'latency']
const ofAddress = zoneFinder({ ams: ['10.1.0.0/16'], fra: ['10.2.0.0/16'] })

const servers = (net: number, count: number, down = 0): Given[] =>
  Array.from({ length: count }, (_, i) => ({ target: `10.${net}.0.${i}:80`, isDown: i < down }))

describe('an upstream that prefers the same zone', () => {
  const monitors: HealthMonitor[] = []
  afterEach(() => {
    for (const monitor of monitors.splice(0)) monitor.stop()
  })

  function nodeIn(own: string | undefined, given: Given[], row: Parameters<typeof upstreamRow>[1] = {}) {
    const clock = new ManualClock()
    const lines: { sentence: string; fields: LogFields }[] = []
    const resolver = { resolve: async () => [], resolveServices: async () => [] }
    const zones = { own, ofAddress }
    const monitor = new HealthMonitor({
      resolver,
      zones,
      workers: 1,
      clock,
      logger: collect(lines),
      tlsFor: () => ({}),
    })
    monitors.push(monitor)
    const targets = given.map((one) => ({ weight: 100, ...one }) as TargetRow)
    const update = (tags: string[]) =>
      monitor.update([{ upstream: { ...upstreamRow('up', row), tags }, targets, certificate: null }], [])
    update(['prefer-same-zone'])
    const upstream = monitor.find('id of up') as MonitoredUpstream
    for (const { target, isDown } of given) if (isDown) upstream.setHealth(target, undefined, false)
    const balancing = new Balancing({ end: monitor.connect(1), worker: 1, random: seededRandom(1), clock })
    const balancer = () => balancing.find('up') as Balancer
    const send = (length: number) =>
      Array.from({ length }, (_, i) => {
        const address = balancer().choose([], `${i}`) as TargetAddress
        balancer().begin(address)
        balancer().end(address)
        return address.address
      })
    /** Returns the addresses of a request whose attempts all fail. */
    const exhaust = () => {
      const tried: TargetAddress[] = []
      while (balancer().hasUntried(tried)) tried.push(balancer().choose(tried) as TargetAddress)
      return tried
    }
    return { upstream, lines, update, send, exhaust, balancer }
  }

  const shareIn = (net: number, addresses: string[]) =>
    addresses.filter((address) => address.startsWith(`10.${net}.`)).length / addresses.length

  for (const algorithm of algorithms) {
    it(`keeps 1.4 times the healthy share of its zone, by ${algorithm}`, () => {
      for (const [down, share] of [
        [0, 1],
        [2, 1],
        [4, 0.7],
        [7, 0.175],
        [8, 0],
      ] as const) {
        const { send, upstream } = nodeIn('ams', [...servers(1, 8, down), ...servers(2, 8)], { algorithm })
        const sent = send(1000)
        expect(shareIn(1, sent)).to.be.closeTo(share, Number.isInteger(share) ? 0 : 0.04)
        expect(upstream.crossings).to.equal(Math.round(1000 * shareIn(2, sent)))
      }
    })

    it(`switches zones at each retry, and ends at the standby, by ${algorithm}`, () => {
      const standby = { target: '10.3.0.1:80', failover: true }
      const tried = nodeIn('ams', [standby, ...servers(1, 4), ...servers(2, 2)], { algorithm }).exhaust()
      expect(tried.map(({ zone }) => zone)).to.deep.equal([
        'ams',
        'fra',
        'ams',
        'fra',
        'ams',
        'ams',
        undefined,
      ])
    })
  }

  // Envoy scales the shares in the same way ("normalized total health").
  it('shares by health if both zones have lost most of their servers', () => {
    for (const [nearDown, farDown, share] of [
      [7, 7, 0.5],
      [6, 7, 2 / 3],
      [4, 4, 0.7],
    ] as const) {
      const { send } = nodeIn('ams', [...servers(1, 8, nearDown), ...servers(2, 8, farDown)])
      expect(shareIn(1, send(1000))).to.be.closeTo(share, 0.04)
    }
  })

  it('lets retries bypass their budget only until the remote zone fails too', () => {
    const { balancer, exhaust } = nodeIn('ams', [...servers(1, 1), ...servers(2, 1)])
    const [near, far] = exhaust() as [TargetAddress, TargetAddress]
    expect([near, far].map((address) => balancer().hasRemoteFallbackFor(address))).to.deep.equal([
      true,
      false,
    ])
    for (let i = 0; i < 3; i++) balancer().onUnserved(far, undefined)
    expect(balancer().hasRemoteFallbackFor(near)).to.equal(false)
  })

  it('gives its last server all requests if no other zone can serve', () => {
    expect(shareIn(1, nodeIn('ams', [...servers(1, 8, 7), ...servers(2, 2, 2)]).send(50))).to.equal(1)
  })

  it('prefers a zone tag, in any letter case, to the address ranges, and treats an address without a zone as remote', () => {
    const moved = [
      { target: '10.1.0.1:80', tags: ['zone:fra'] },
      { target: '10.2.0.1:80', tags: ['a', 'Zone: AMS'] },
    ]
    expect(shareIn(2, nodeIn('ams', [...moved, ...servers(3, 1)]).send(30))).to.equal(1)
  })

  it('shares by weight without a local address, and once the tag is removed', () => {
    const all = [...servers(1, 1), ...servers(2, 3)]
    expect(shareIn(1, nodeIn('par', all).send(40))).to.equal(0.25)
    const { update, send, upstream } = nodeIn('ams', all)
    update([])
    expect([shareIn(1, send(40)), upstream.crossings]).to.deep.equal([0.25, undefined])
  })

  it('warns once on a node without a zone, and shares by weight', () => {
    const { update, send, lines } = nodeIn(undefined, [...servers(1, 1), ...servers(2, 1)])
    update(['prefer-same-zone'])
    expect(shareIn(1, send(40))).to.equal(0.5)
    expect(lines.map(({ fields }) => fields)).to.deep.equal([{ upstream: 'up', setting: 'zone' }])
  })

  it('is reported as a problem on a node with no local target, a tiny local share, or an unknown zone', () => {
    const reasonsOf = (own: string, given: Given[]) =>
      zoneProblems(nodeIn(own, given).upstream.state, { ranges: { ams: [], fra: [] }, ofNodes: [own] }).map(
        ({ reason }) => reason,
      )
    const both = [...servers(1, 2), ...servers(2, 4)]
    expect(reasonsOf('ams', both)).to.deep.equal([])
    expect(reasonsOf('asm', both)).to.match(/^no target is in zone asm/)
    expect(reasonsOf('ams', [...servers(1, 1), ...servers(2, 4)])).to.match(/a weight of 100 out of 500/)
    expect(reasonsOf('ams', [...both, { target: '10.1.0.9:80', tags: ['zone:asm'] }])).to.match(
      /^a target has the tag zone:asm/,
    )
  })

  it('hashes a value to the same server in each zone', () => {
    const hashing = { algorithm: 'consistent-hashing', hash_on: 'ip' }
    const [ams, fra] = ['ams', 'fra'].map((zone) =>
      nodeIn(zone, [...servers(1, 2), ...servers(2, 2)], hashing).send(50),
    )
    expect(ams).to.deep.equal(fra)
  })

  itHolds('lets a request reach the same addresses as without zones, for any health', 500, (numRuns) => {
    const target = fc.record({
      net: fc.integer({ min: 1, max: 3 }),
      weight: fc.constantFrom(0, 1, 100, 1000),
      failover: fc.constantFrom(false, false, false, true),
      isDown: fc.boolean(),
    })
    const property = fc.property(
      fc.array(target, { maxLength: 12 }),
      fc.nat(100),
      fc.constantFrom(...algorithms),
      (some, threshold, algorithm) => {
        const given = some.map(({ net, ...rest }, i) => ({ ...rest, target: `10.${net}.0.${i}:80` }))
        const reachedFrom = (zone?: string) =>
          nodeIn(zone, given, { algorithm, healthchecks: { threshold } })
            .exhaust()
            .map(({ address }) => address)
        expect(reachedFrom('ams')).to.have.members(reachedFrom())
      },
    )
    fc.assert(property, { numRuns, seed: 1 })
  })
})
