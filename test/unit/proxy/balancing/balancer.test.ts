import { expect } from 'chai'
import type { Balancer } from '../../../../src/proxy/balancing/balancer.ts'
import type { TargetAddress } from '../../../../src/proxy/balancing/target-address.ts'
import { addTo, passiveChecks, SharedUpstream } from '../../../support/proxy/balanced.ts'

describe('Balancer', () => {
  const hashing = { algorithm: 'consistent-hashing', hash_on: 'ip' }
  const even = (count: number) => Array.from({ length: count }, () => 100)

  /** Tries targets until one repeats. */
  function triedBy(balancer: Balancer, value?: string): string[] {
    const tried: TargetAddress[] = []
    for (
      let next = balancer.choose([], value);
      next && !tried.includes(next);
      next = balancer.choose(tried, value)
    )
      tried.push(next)
    return tried.map(({ address }) => address)
  }

  it('shares requests by weight', () => {
    expect(new SharedUpstream([100, 200, 300]).count(600)).to.deep.equal([100, 200, 300])
  })

  it('spreads the share of a missing address over all others', () => {
    const upstream = new SharedUpstream(even(10))
    upstream.setHealth(3, false)
    expect(upstream.count(900)).to.deep.equal([100, 100, 100, 0, 100, 100, 100, 100, 100, 100])
  })

  it('keeps shares even while health states change all the time', () => {
    const upstream = new SharedUpstream(even(10))
    const counts = even(10).map(() => 0)
    for (let i = 0; i < 2000; i++) {
      upstream.setHealth(9, i % 2 === 0)
      for (const [address, count] of upstream.count(5).entries()) addTo(counts, address, count)
    }
    for (const count of counts.slice(0, 9)) expect(count).to.be.within(900, 1200)
  })

  for (const row of [{}, { algorithm: 'least-connections' }, { algorithm: 'latency' }, hashing]) {
    describe(row.algorithm ?? 'round-robin', () => {
      it('tries each target once before it repeats any', () => {
        for (const count of [1, 2, 5, 20]) {
          const upstream = new SharedUpstream([...even(count - 1), 1], row)
          expect(new Set(triedBy(upstream.balancers[0] as Balancer, 'x')).size).to.equal(count)
        }
      })

      it('chooses no address that is down or removed', () => {
        const upstream = new SharedUpstream(even(4), row)
        upstream.setHealth(0, false)
        upstream.memories[1]?.setPresence(false)
        Atomics.add(upstream.epoch, 0, 1)
        const [balancer] = upstream.balancers
        let value = 0
        const counts = upstream.count(100, () => balancer?.choose([], String(value++)))
        expect(counts.slice(0, 2)).to.deep.equal([0, 0])
        expect(Math.min(...counts.slice(2))).to.be.above(0)
      })

      it('chooses nothing once too little of the weight is available', () => {
        const upstream = new SharedUpstream([50, 25, 25], { ...row, healthchecks: { threshold: 50 } })
        const [balancer] = upstream.balancers
        upstream.setHealth(1, false)
        expect(balancer?.choose([], 'x')).to.not.equal(undefined)
        upstream.setHealth(2, false)
        expect(balancer?.choose([], 'x')).to.equal(undefined)
      })
    })
  }

  it('gives a request to the address with the fewest open requests, over all workers', () => {
    const upstream = new SharedUpstream([100, 100, 200], { algorithm: 'least-connections' }, 2)
    const open = [0, 0, 0]
    for (let i = 0; i < 40; i++) {
      const balancer = upstream.balancers[i % 2] as Balancer
      const target = balancer.choose([]) as TargetAddress
      balancer.begin(target)
      addTo(open, target.id)
    }
    expect(open).to.deep.equal([10, 10, 20])
  })

  it('draws two candidates by weight among many addresses', () => {
    const upstream = new SharedUpstream([...even(18), 10, 10], { algorithm: 'least-connections' })
    const [balancer] = upstream.balancers
    const counts = upstream.count(1820, () => {
      const target = balancer?.choose([]) as TargetAddress
      balancer?.begin(target)
      return target
    })
    expect(Math.max(...counts.slice(18))).to.be.below(20)
  })

  it('prefers fast addresses without sending everybody to one', () => {
    const upstream = new SharedUpstream(even(3), { algorithm: 'latency' })
    const [balancer] = upstream.balancers
    for (const [i, memory] of upstream.memories.entries()) memory.times.onResponse(i === 0 ? 50 : 10, 0)
    const counts = upstream.count(110, () => {
      const target = balancer?.choose([]) as TargetAddress
      balancer?.begin(target)
      return target
    })
    expect(counts).to.deep.equal([10, 50, 50])
  })

  it('counts failures of all workers together, and reports a change of the health state once', () => {
    const upstream = new SharedUpstream(even(2), { healthchecks: { passive: passiveChecks(3) } }, 8)
    const targets = upstream.balancers.map((balancer) => {
      const first = balancer.choose([]) as TargetAddress
      return first.id === 0 ? first : (balancer.choose([first]) as TargetAddress)
    })
    for (const i of [0, 1])
      upstream.balancers[i]?.report(targets[i] as TargetAddress, { report: 'tcp', reason: 'a test' })
    expect(upstream.changes).to.deep.equal([])
    for (const i of [2, 3, 4]) upstream.balancers[i]?.onStatus(targets[i] as TargetAddress, 503)
    for (const i of [5, 6])
      upstream.balancers[i]?.report(targets[i] as TargetAddress, { report: 'tcp', reason: 'a test' })
    expect(upstream.changes).to.deep.equal(['10.0.0.0 down'])
    for (const balancer of upstream.balancers) expect(balancer.choose([])?.id).to.equal(1)
  })

  it('counts only consecutive failures, also between good statuses that are in neither list', () => {
    const upstream = new SharedUpstream(even(1), { healthchecks: { passive: passiveChecks(2) } }, 1)
    const [balancer] = upstream.balancers
    const target = balancer?.choose([]) as TargetAddress
    for (const status of [503, 101, 503, 404, 503]) balancer?.onStatus(target, status)
    expect(upstream.changes).to.deep.equal([])
    for (const status of [503, 101, 101]) balancer?.onStatus(target, status)
    expect(upstream.changes).to.deep.equal(['10.0.0.0 down'])
  })

  describe('consistent hashing', () => {
    const values = Array.from({ length: 2000 }, (_, i) => `client ${i}`)
    const mapOf = (balancer: Balancer) => values.map((value) => balancer.choose([], value)?.address)

    it('gives a value the same address in each worker, whatever the order of the targets', () => {
      const upstream = new SharedUpstream(even(5), hashing)
      const [balancer] = upstream.balancers as [Balancer]
      const before = mapOf(balancer)
      const state = upstream.state()
      balancer.update({ ...state, addresses: state.addresses.toReversed() })
      expect(mapOf(balancer)).to.deep.equal(before)
    })

    it('moves only the values of a missing address', () => {
      const upstream = new SharedUpstream(even(5), hashing)
      const [balancer] = upstream.balancers as [Balancer]
      const before = mapOf(balancer)
      upstream.setHealth(2, false)
      const after = mapOf(balancer)
      for (const [i, address] of before.entries())
        if (address === '10.0.0.2') expect(after[i]).to.not.equal(address)
        else expect(after[i]).to.equal(address)
    })

    it('shares values by weight, and supports any number of targets', () => {
      const upstream = new SharedUpstream([300, 100], hashing)
      const [balancer] = upstream.balancers as [Balancer]
      const share = mapOf(balancer).filter((address) => address === '10.0.0.0').length / values.length
      expect(share).to.be.within(0.65, 0.85)
      // More points than slots would never find a free slot.
      const crowded = new SharedUpstream(even(2000), { ...hashing, slots: 10 })
      expect(crowded.balancers[0]?.choose([], 'x')).to.not.equal(undefined)
    })
  })
})
