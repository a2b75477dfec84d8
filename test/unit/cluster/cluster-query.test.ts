import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect } from 'chai'
import { systemClock } from '../../../src/base/clock.ts'
import { ClusterQuery, type ClusterQueryDeps } from '../../../src/cluster/cluster-query.ts'
import type { Member } from '../../../src/cluster/membership/member.ts'
import type { RegisteredNode } from '../../../src/cluster/membership/registry.ts'
import { Roster, type RosterDeps } from '../../../src/cluster/membership/roster.ts'
import { replyLimits } from '../../../src/cluster/reply-limits.ts'
import type { Peer } from '../../../src/cluster/transport/transport.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

const member = (name: string, status: Member['status']): Member => ({
  name,
  address: `${name}:7946`,
  status,
  life: 1,
  incarnation: 0,
  sinceMs: 0,
})
const row = (name: string, given: Partial<RegisteredNode> = {}): RegisteredNode => ({
  name,
  address: `${name}:7946`,
  status: 'alive',
  life: 1,
  applied: 1,
  silentMs: 0,
  expired: false,
  refusesAfterMs: null,
  forced: false,
  version: '0.7.0',
  ttlSeconds: 60,
  lastSeenAt: 0,
  ...given,
})

describe('the cluster query', () => {
  const members = () => [member('self', 'alive'), member('dead', 'failed'), member('gone', 'left')]
  const rows = [
    row('self'),
    row('dead'),
    row('gone', { status: 'left' }),
    row('stranger'),
    row('expired', { expired: true }),
  ]
  const rosterWith = (given: Partial<RosterDeps> = {}) =>
    new Roster({
      rows: async () => rows,
      self: () => 'self',
      isUnreachable: () => false,
      members,
      statusOf: (name) => members().find((one) => one.name === name)?.status,
      isConfirmedExpired: () => true,
      uptimeMs: () => 60_000,
      clock: systemClock,
      ...given,
    })
  const namesOf = (roster: Roster) => roster.list().map(({ name }) => name)
  const deps: ClusterQueryDeps = {
    members,
    self: () => 'self',
    peer: () => undefined,
    isUnreachable: () => false,
    lastPosition: () => undefined,
    roster: rosterWith(),
    limits: () => replyLimits(60_000),
    head: async () => ({ position: 1, digest: 'a' }),
    report: () => ({ position: 1, digest: 'a', freshnessMs: 0, propagationMs: {} }),
    verify: async (request) => request,
    clock: systemClock,
  }
  const survey = new ClusterQuery(deps)

  it('returns the result of each expected node, or the reason why there is none', async () => {
    expect(Object.fromEntries(await survey.verify({ limitMs: 50 }))).to.deep.equal({
      self: { value: { limitMs: 50 } },
      dead: { error: 'no connection to it' },
      stranger: { error: 'this node does not know it' },
    })
  })

  it('trusts neither the log head nor the Admin API address that a data plane reports, and still lists one whose report is invalid', async () => {
    const load = { adminUrl: 'https://other.test', proxyPort: 80, openRequests: 0, requests: 0, errors: 0 }
    const reports: Record<string, unknown> = {
      'ahead_data-plane_1': { ...deps.report(), position: 1000, load },
      'invalid_data-plane_2': 7,
    }
    const all = () => ['self', ...Object.keys(reports)].map((name) => member(name, 'alive'))
    const { head, members } = await new ClusterQuery({
      ...deps,
      members: all,
      roster: rosterWith({ members: all, rows: async () => all().map(({ name }) => row(name)) }),
      peer: (name) => ({ life: 1, call: async () => reports[name] }),
    }).positions()
    expect([head, ...members.map(({ freshnessMs }) => freshnessMs)]).to.deep.equal([1, 0, 0, null])
    expect(members[1]?.load).to.deep.equal({ ...load, adminUrl: null })
  })

  it('falls back to the previously read nodes after a second if the registry hangs', async () => {
    const clock = new ManualClock()
    const reads = [Promise.resolve(rows)]
    const roster = rosterWith({ clock, rows: () => reads.pop() ?? new Promise(() => {}) })
    await roster.read()
    const replies = new ClusterQuery({ ...deps, clock, roster }).queryAll('ping', undefined)
    clock.advance(1000)
    expect([...(await replies).keys()]).to.deep.equal(['self', 'dead', 'stranger'])
  })

  it('counts a node that registers during a read of the registry', async () => {
    const roster = rosterWith()
    const reading = roster.read()
    roster.onApplied([{ position: 9, old: null, new: { name: 'new', status: 'alive', life: null } }])
    await reading
    expect(namesOf(roster)).to.include('new')
  })

  it('counts an expired node until it is certain to be gone', async () => {
    const roster = rosterWith({ isConfirmedExpired: () => false })
    await roster.read()
    expect(namesOf(roster)).to.include('expired')
  })

  it('counts a node that was removed by force until it stops serving requests', () => {
    const clock = new ManualClock()
    const roster = rosterWith({ clock })
    const forced = { name: 'dead', status: 'left', life: 1, forced_at: 'now', refuses_after_ms: 5000 }
    roster.onApplied([{ position: 9, old: null, new: forced }])
    expect(namesOf(roster)).to.deep.equal(['self', 'dead'])
    clock.advance(5000)
    expect(namesOf(roster)).to.deep.equal(['self'])
  })

  it('waits for the connection to a node that may reply, except for a report', async () => {
    const roster = rosterWith({ uptimeMs: () => 0 })
    await roster.read()
    const peers = new Map<string, Pick<Peer, 'call'>>()
    const query = new ClusterQuery({ ...deps, roster, peer: (name) => peers.get(name) as Peer })
    const replies = query.queryAll('ping', undefined)
    expect((await query.queryAll('ping', undefined, { isReport: true })).get('stranger')).to.have.key('error')
    peers.set('stranger', { call: async () => 'here' })
    expect((await replies).get('stranger')).to.deep.equal({ value: 'here' })
  })

  it('measures the link to a node that has just registered, before it is a member', async () => {
    const clock = new ManualClock()
    const known = [member('self', 'alive')]
    const peers = new Map<string, Pick<Peer, 'call'>>()
    const given = { clock, members: () => known }
    const roster = rosterWith({ ...given, rows: async () => [row('self'), row('new')], uptimeMs: () => 0 })
    const query = new ClusterQuery({ ...deps, ...given, roster, peer: (name) => peers.get(name) as Peer })
    const links = query.handlers.get('reach')?.(undefined)
    await nextTurn()
    known.push(member('new', 'alive'))
    peers.set('new', { call: async () => ({}) })
    clock.advance(100)
    expect(await links).to.deep.equal([{ to: 'new', roundTripMs: 0 }])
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

  /** This node is at position 1 and the other one at 5. The reads of the head return `heads` in order. */
  const positionsAfter = async (heads: number[]) => {
    const both = () => [member('self', 'alive'), member('other', 'alive')]
    const { head, members } = await new ClusterQuery({
      ...deps,
      members: both,
      roster: rosterWith({ members: both, rows: async () => [] }),
      peer: () => ({ life: 1, call: async () => ({ ...deps.report(), position: 5 }) }),
      head: async () => ({ position: heads.shift() as number, digest: 'a' }),
    }).positions()
    return { head, lags: members.map(({ lag }) => lag) }
  }

  it('reports no lag for a node that is ahead of the log, and blames no other node', async () => {
    expect(await positionsAfter([1, 1])).to.deep.equal({ head: 1, lags: [0, null] })
  })

  it('counts the position of a node that has a write from after the read of the head', async () => {
    expect(await positionsAfter([1, 5])).to.deep.equal({ head: 5, lags: [4, 0] })
  })

  it('reports a lag of 0 without the datastore if it is configured to assume no lag', async () => {
    const query = new ClusterQuery({
      ...deps,
      assumesNoLag: true,
      head: () => Promise.reject(new Error('away')),
      report: () => ({ ...deps.report(), freshnessMs: null }),
    })
    expect((await query.positions()).members[0]?.lag).to.equal(0)
  })
})
