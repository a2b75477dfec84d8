import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { ClusterQuery, type ClusterQueryDeps } from '../../../src/cluster/cluster-query.ts'
import type { Member } from '../../../src/cluster/membership/member.ts'
import type { RegisteredNode } from '../../../src/cluster/membership/registry.ts'
import { ManualClock } from '../../support/manual-clock.ts'

const member = (name: string, status: Member['status']): Member => ({
  ...{ name, address: `${name}:7946`, status, life: 1, incarnation: 0, sinceMs: 0 },
})
const row = (name: string, given: Partial<RegisteredNode> = {}): RegisteredNode => ({
  ...{ name, address: `${name}:7946`, status: 'alive', life: 1, applied: 1, silentMs: 0, expired: false },
  ...{ refusesAfterMs: null, forced: false },
  ...given,
})

describe('the cluster query', () => {
  const deps: ClusterQueryDeps = {
    members: () => [member('self', 'alive'), member('dead', 'failed'), member('gone', 'left')],
    self: () => 'self',
    peer: () => undefined,
    isAway: () => false,
    lastPosition: () => undefined,
    rows: async () => [
      row('self'),
      row('dead'),
      row('gone', { status: 'left' }),
      row('stranger'),
      row('expired', { expired: true }),
    ],
    head: async () => ({ position: 1, digest: 'a' }),
    report: () => ({ position: 1, digest: 'a', freshnessMs: 0, propagationMs: {} }),
    verify: async (limitMs) => ({ limitMs }),
    clock: systemClock,
  }
  const survey = new ClusterQuery(deps)

  it('returns the result of each expected node, or the reason why there is none', async () => {
    expect(Object.fromEntries(await survey.verify(50))).to.deep.equal({
      self: { value: { limitMs: 50 } },
      dead: { error: 'no connection to it' },
      stranger: { error: 'this node does not know it' },
    })
  })

  it('expects the known members at the time limit if the registry hangs', async () => {
    const clock = new ManualClock()
    const query = new ClusterQuery({ ...deps, clock, rows: () => new Promise(() => {}) })
    const replies = query.askExpected('ping', undefined, 1000)
    clock.advance(1000)
    expect([...(await replies).keys()]).to.deep.equal(['self', 'dead'])
  })

  it('distinguishes a failed link from a node that sent no report', async () => {
    const reaches = Object.fromEntries(
      (await survey.reachability()).map(({ name, links }) => [
        name,
        links.map(({ to, error }) => [to, error]),
      ]),
    )
    expect(reaches).to.deep.equal({
      self: [
        ['dead', 'no connection to it'],
        ['stranger', 'it does not know it'],
      ],
      dead: [
        ['self', 'it could not be asked: no connection to it'],
        ['stranger', 'it could not be asked: no connection to it'],
      ],
      stranger: [
        ['self', 'it could not be asked: this node does not know it'],
        ['dead', 'it could not be asked: this node does not know it'],
      ],
    })
  })

  it('reports no lag of 0 without the datastore, unless the node has just confirmed its state', async () => {
    const lagWithout = async (freshnessMs: number | null) => {
      const query = new ClusterQuery({
        ...deps,
        head: () => Promise.reject(new Error('away')),
        report: () => ({ ...deps.report(), freshnessMs }),
      })
      return (await query.positions()).members[0]?.lag
    }
    expect(await Promise.all([500, 45_000, null].map(lagWithout))).to.deep.equal([0, null, null])
  })

  it('reports that lag of 0 all the same if it is told to assume it', async () => {
    const query = new ClusterQuery({
      ...deps,
      assumesNoLag: true,
      head: () => Promise.reject(new Error('away')),
      report: () => ({ ...deps.report(), freshnessMs: null }),
    })
    expect((await query.positions()).members[0]?.lag).to.equal(0)
  })
})
