import { expect } from 'chai'
import type { Rumour } from '../../../../src/cluster/membership/member.ts'
import {
  type MembershipEffects,
  MembershipState,
} from '../../../../src/cluster/membership/membership-state.ts'
import type { MembershipMessage } from '../../../../src/cluster/membership/message.ts'
import { profiles } from '../../../../src/cluster/membership/profile.ts'
import { seededRandom } from '../../../simulation/chance.ts'

const day = 24 * 3_600_000
const peer = (name: string, life: number) => ({ name, address: `10.0.0.${life}:7946`, life })
const me = peer('me', 10)
const a = peer('a', 1)
const b = peer('b', 2)

describe('the membership state', () => {
  it('lists itself and connected members, with the start of their status', () => {
    const members = joined()
    expect(members.list()).to.deep.equal([
      { ...a, status: 'alive', incarnation: 0, sinceMs: 1 },
      { ...b, status: 'alive', incarnation: 0, sinceMs: 1 },
      { ...me, status: 'alive', incarnation: 0, sinceMs: 0 },
    ])
  })

  it('refutes rumours that it is suspected, failed or left with a higher incarnation', () => {
    for (const state of ['suspect', 'failed', 'left'] as const) {
      const members = joined()
      const step = hear(members, { ...me, incarnation: 4, state, by: 'b' })
      expect(members.get('me')).to.include({ status: 'alive', incarnation: 5 })
      expect(rumourSentOf(step, 'me', 'a')).to.include({ state: 'alive', incarnation: 5 })
      expect(rumourSentOf(step, 'me', 'b')).to.include({ state: 'alive', incarnation: 5 })
    }
  })

  it('does not refute rumours older than its own last update', () => {
    const members = joined()
    hear(members, { ...me, incarnation: 4, state: 'suspect', by: 'b' })
    expect(hear(members, { ...me, incarnation: 4, state: 'failed', by: 'b' }).send).to.deep.equal([])
    expect(hear(members, { ...me, life: 9, incarnation: 7, state: 'failed', by: 'b' }).send).to.deep.equal([])
    expect(members.get('me')?.incarnation).to.equal(5)
  })

  it('stops after a forced leave, and returns with a new generation', () => {
    const members = joined()
    const step = hear(members, { ...me, incarnation: 0, state: 'forced', by: 'b' })
    expect(step.events).to.deep.equal([{ kind: 'fenced', reason: 'forced' }])
    expect(members.tick(60_000).send).to.deep.equal([])
    expect(members.receive('a', message(a, { kind: 'probe', sequence: 1 }), 60_000).send).to.deep.equal([])
    expect(members.nextDueAt).to.equal(Number.POSITIVE_INFINITY)
    const renewed = members.renew(20, 61_000)
    expect(rumourSentOf(renewed, 'me', 'a')).to.include({ life: 20, incarnation: 0, state: 'alive' })
    expect(members.get('me')).to.include({ life: 20, status: 'alive', sinceMs: 61_000 })
  })

  it('dials members again after a new registration, if their connections broke while it was fenced off', () => {
    const members = joined()
    hear(members, { ...me, incarnation: 0, state: 'forced', by: 'b' })
    expect(members.connectionLost('a', 3).dial).to.deep.equal([])
    expect(members.renew(20, 4).dial).to.deep.equal([a])
  })

  it('treats a late tick as its own lag, and declares no suspect failed at once', () => {
    const members = joined()
    hear(members, { ...b, incarnation: 0, state: 'suspect', by: 'a' })
    expect(members.nextDueAt).to.be.below(1000)
    expect(members.tick(60_000).events).to.deep.equal([])
    hear(members, { ...b, incarnation: 1, state: 'alive', by: 'b' }, 60_001)
    expect(members.tick(members.nextDueAt).events).to.deep.equal([])
  })

  it('stops when another node has registered under its name', () => {
    const step = hear(joined(), { ...me, life: 11, incarnation: 0, state: 'alive', by: 'me' })
    expect(step.events).to.deep.equal([{ kind: 'fenced', reason: 'superseded' }])
    const row = { ...me, life: 11, status: 'alive', expired: false, silentMs: 0 } as const
    expect(joined().reconcile([row], 11, 5).events).to.deep.equal([{ kind: 'fenced', reason: 'superseded' }])
  })

  it('reports a later generation of itself that its log does not contain', () => {
    const step = hear(joined(), { ...me, life: 21, incarnation: 0, state: 'alive', by: 'me' })
    expect(step.events).to.deep.equal([{ kind: 'doubted' }])
  })

  it('replaces a later generation that the log does not contain by an earlier one', () => {
    const members = joined()
    hear(members, { ...b, life: 21, incarnation: 0, state: 'alive', by: 'b' })
    expect(members.get('b')?.life).to.equal(21)
    members.connected({ ...b, life: 12 }, 3)
    expect(members.get('b')?.life).to.equal(12)
    members.connected({ ...b, life: 11 }, 4)
    expect(members.get('b')?.life).to.equal(12)
  })

  it('ignores messages of an older generation, and informs the sender', () => {
    const members = joined()
    members.connected({ ...a, life: 5 }, 2)
    const suspicion: Rumour = { ...b, incarnation: 0, state: 'failed', by: 'a' }
    const step = members.receive('a', message(a, { kind: 'probe', sequence: 1 }, [suspicion]), 3)
    expect(members.get('b')?.status).to.equal('alive')
    expect(step.send.map(({ message: { kind } }) => kind)).to.deep.equal(['gossip'])
    expect(rumourSentOf(step, 'a', 'a')).to.include({ life: 5 })
  })

  it('informs a running member that it was force-removed, whatever it sends', () => {
    const members = joined()
    const step = members.forceLeave('a', 5)
    expect(rumourSentOf(step, 'a', 'a')).to.include({ state: 'forced' })
    expect(step?.events).to.deep.include({ kind: 'left', member: members.get('a'), forced: true })
    const late = members.receive('a', message({ ...a }, { kind: 'probe', sequence: 1 }, [], 9), 6)
    expect(rumourSentOf(late, 'a', 'a')).to.include({ state: 'forced' })
    expect(members.get('a')?.status).to.equal('left')
  })

  it('returns nothing for the forced removal of an unknown name, and no effects for a member that left', () => {
    const members = joined()
    expect(members.forceLeave('z', 5)).to.deep.include({ send: [], events: [] })
    members.forceLeave('a', 5)
    expect(members.forceLeave('a', 6)).to.deep.include({ send: [], events: [] })
    members.forceLeave('a', 7, true)
    expect(members.list().map(({ name }) => name)).to.deep.equal(['b', 'me'])
  })

  it('dials after a lost connection, suspects after a refused dial, and declares a failure once a witness confirms it', () => {
    const members = joined()
    expect(members.connectionLost('a', 10).dial).to.deep.equal([a])
    const refused = members.dialRefused('a', 11)
    expect(refused.events).to.deep.equal([])
    expect(members.get('a')?.status).to.equal('alive')
    expect(refused.send.map(({ to, message: { kind } }) => `${to} ${kind}`)).to.deep.equal(['b ask-witness'])
    const testimony = { kind: 'testify', target: 'a', targetLife: 1, refused: true } as const
    const step = members.receive('b', message(b, testimony), 12)
    expect(step.events).to.deep.equal([{ kind: 'failed', member: members.get('a') }])
    expect(members.get('a')).to.include({ status: 'failed', sinceMs: 12 })
  })

  it('dials failed members at growing intervals until they are force-removed @slow', () => {
    const members = joined()
    members.connectionLost('a', 0)
    members.dialRefused('a', 1)
    members.receive('b', message(b, { kind: 'testify', target: 'a', targetLife: 1, refused: true }), 2)
    const dials: number[] = []
    for (let now = 10; now < 60_000; now += 10) {
      if (members.tick(now).dial.some(({ name }) => name === 'a')) {
        dials.push(now)
        members.dialRefused('a', now)
      }
    }
    const gaps = dials.slice(1).map((at, i) => at - (dials[i] as number))
    expect(gaps[0]).to.be.below(600)
    expect(Math.max(...gaps)).to.be.within(5000, profiles.lan.redialMostMs)
    expect(dials.length).to.be.within(10, 20)
    members.forceLeave('a', 60_000)
    for (let now = 60_010; now < 90_000; now += 10) expect(members.tick(now).dial).to.deep.equal([])
  })

  it('treats a failure report about a connected member as a suspicion, and informs the member', () => {
    const members = joined()
    const step = hear(members, { ...b, incarnation: 0, state: 'failed', by: 'a' })
    expect(step.events).to.deep.equal([])
    expect(rumourSentOf(step, 'b', 'b')).to.include({ state: 'suspect', by: 'a' })
  })

  it('accepts a failure report about an unconnected member, and its return with a higher incarnation', () => {
    const members = joined()
    expect(fail(members, b).events.map(({ kind }) => kind)).to.deep.equal(['failed'])
    hear(members, { ...b, incarnation: 0, state: 'alive', by: 'b' })
    expect(members.get('b')?.status).to.equal('failed')
    const back = hear(members, { ...b, incarnation: 1, state: 'alive', by: 'b' })
    expect(back.events.map(({ kind }) => kind)).to.deep.equal(['back'])
  })

  it('keeps members that left for a day, so that stale rumours do not revive them', () => {
    const members = joined()
    const alive: Rumour = { ...b, incarnation: 0, state: 'alive', by: 'b' }
    hear(members, { ...b, incarnation: 1, state: 'left', by: 'b' })
    for (let now = 1000; now < day; now += 3_600_000) {
      members.tick(now)
      hear(members, alive, now)
      expect(members.get('b')?.status).to.equal('left')
    }
    members.tick(day + 300_000)
    expect(members.get('b')).to.equal(undefined)
  })

  it('ignores rumours about members due for deletion, and keeps the age of others', () => {
    const members = joined()
    hear(members, { ...peer('c', 3), incarnation: 0, state: 'failed', by: 'b', ageMs: day }, 5000)
    expect(members.get('c')).to.equal(undefined)
    const step = hear(
      members,
      { ...peer('c', 3), incarnation: 0, state: 'failed', by: 'b', ageMs: 3000 },
      5000,
    )
    expect(members.get('c')).to.include({ status: 'failed', sinceMs: 2000 })
    expect(step.events, 'history is no event').to.deep.equal([])
  })

  it('announces its leave to all connected members, and sends nothing afterwards', () => {
    const members = joined()
    expect(rumourSentOf(members.leave(10), 'me', 'a')).to.include({ state: 'leaving', incarnation: 1 })
    const last = members.left(20)
    for (const to of ['a', 'b'])
      expect(rumourSentOf(last, 'me', to)).to.include({ state: 'left', incarnation: 2 })
    expect(members.tick(30_000)).to.deep.equal({ send: [], dial: [], events: [], acks: [] })
  })

  describe('when reconciled with the registered nodes', () => {
    const row = (of: typeof a, more = {}) => ({
      ...of,
      status: 'alive' as const,
      expired: false,
      silentMs: 60_000,
      ...more,
    })

    it('dials unknown nodes, and reports them as joined once it reached them', () => {
      const members = fresh()
      const step = members.reconcile([row(a)], 1, 5)
      expect(step.dial).to.deep.equal([a])
      expect(step.events).to.deep.equal([])
      expect(members.get('a')?.status).to.equal('failed')
      expect(members.connected(a, 6).events).to.deep.equal([{ kind: 'joined', member: members.get('a') }])
    })

    describe('with many unknown nodes', () => {
      const crowd = Array.from({ length: 30 }, (_, i) => peer(`node-${i}`, 11))
      const rows = crowd.map((one) => row(one, { silentMs: 60_000 }))
      const beating = row(a, { silentMs: 0 })
      const namesOf = ({ dial }: MembershipEffects) => dial.map(({ name }) => name)

      it('dials eight at once, and another one for each result', () => {
        const members = fresh()
        const [first = '', second = '', ...rest] = namesOf(members.reconcile(rows, 11, 5))
        expect(rest).to.have.length(6)
        expect(members.connected(peer(first, 11), 6).dial).to.have.length(1)
        expect(members.dialRefused(second, 7).dial).to.have.length(1)
      })

      it('dials in a different order than another node that started at the same time', () => {
        const firstDials = (seed: number) => namesOf(fresh(seed).reconcile(rows, 11, 5))
        expect(firstDials(3)).not.to.have.members(firstDials(4))
      })

      it('dials one at a time while it is starved of CPU time', () => {
        const members = fresh()
        members.tick(2000)
        expect(members.reconcile(rows, 11, 2000).dial).to.have.length(1)
        expect(members.tick(2100).dial).to.deep.equal([])
        expect(members.tick(12_000).dial).to.deep.equal([])
        expect(members.tick(15_000).dial).to.have.length(1)
      })

      it('dials a node that writes heartbeats before nodes that disappeared long ago', () => {
        const members = fresh()
        members.tick(2000)
        expect(members.reconcile([...rows, beating], 11, 2000).dial).to.deep.equal([a])
        expect(members.dialUnanswered('a', 2001).dial).to.have.length(1)
      })

      it('dials a silent node first once it writes a heartbeat again', () => {
        const members = fresh()
        members.tick(2000)
        const [running = ''] = namesOf(members.reconcile([...rows, row(a)], 11, 2000))
        members.reconcile([...rows, beating], 11, 2001)
        expect(members.dialUnanswered(running, 2002).dial).to.deep.equal([a])
      })

      it('reaches all within a second although no dial gets a reply', () => {
        const members = fresh()
        const dialled = namesOf(members.reconcile(rows, 11, 0))
        while (members.nextDueAt < 1000) dialled.push(...namesOf(members.tick(members.nextDueAt)))
        expect(dialled).to.have.members(crowd.map(({ name }) => name))
      })

      it('dials a member whose connection has just ended before members that have not replied', () => {
        const members = joined()
        members.reconcile(rows, 11, 5)
        for (const { name } of crowd) members.dialUnanswered(name, 6)
        const [running = ''] = namesOf(members.tick(260))
        expect(members.connectionLost('a', 261).dial).to.deep.equal([])
        expect(members.dialUnanswered(running, 262).dial).to.deep.equal([a])
      })
    })

    it('never reports an unreachable node as alive or joined', () => {
      const members = fresh()
      const events = [...members.reconcile([row(a)], 1, 5).events]
      events.push(...members.dialRefused('a', 6).events)
      for (let now = 10; now < 10_000; now += 10) {
        events.push(...members.tick(now).events)
        expect(members.get('a')?.status).to.equal('failed')
      }
      expect(events).to.deep.equal([])
    })

    it('ignores rows that left or expired if it does not know the node', () => {
      const members = fresh()
      const step = members.reconcile([row(a, { status: 'left' }), row(b, { expired: true })], 2, 5)
      expect([step.dial, members.list().length]).to.deep.equal([[], 1])
    })

    it('removes members whose row left, and failed ones whose row expired or was deleted', () => {
      const members = joined()
      const step = members.reconcile([row(a, { status: 'left' }), row(b)], 2, 5)
      expect(step.events).to.deep.equal([{ kind: 'left', member: members.get('a'), forced: true }])
      for (const rows of [[row(a)], [row(a), row(b, { expired: true })]]) {
        const others = joined()
        others.reconcile(rows, 2, 5)
        expect(others.get('b')?.status, 'alive, whatever the row').to.equal('alive')
        fail(others, b)
        others.reconcile(rows, 2, 5)
        expect(others.get('b')?.status).to.equal('left')
      }
    })

    it('keeps a member that registered after the rows were read', () => {
      const members = joined()
      fail(members, b)
      members.reconcile([row(a)], 1, 5)
      expect(members.get('b')?.status).to.equal('failed')
    })

    it('accepts a newer generation, and ignores an older one', () => {
      const members = joined()
      members.reconcile([row({ ...a, life: 7 }), row({ ...b, life: 1 }, { status: 'left' })], 7, 5)
      expect(members.get('a')?.life).to.equal(7)
      expect(members.get('b')).to.include({ life: 2, status: 'alive' })
    })

    it('stops if its own row has left, unless it is leaving itself', () => {
      const own = row(me, { status: 'left' })
      expect(joined().reconcile([own], 10, 5).events).to.deep.equal([{ kind: 'fenced', reason: 'forced' }])
      const leaving = joined()
      leaving.leave(4)
      expect(leaving.reconcile([own], 10, 5).events).to.deep.equal([])
    })
  })
})

function fresh(seed = 3): MembershipState {
  return new MembershipState({
    self: me,
    profile: profiles.lan,
    random: seededRandom(seed),
    now: 0,
    applied: () => 20,
  })
}

/** Returns a state that is connected to a and b, and has exchanged views with them. */
function joined(): MembershipState {
  const members = fresh()
  for (const one of [a, b]) {
    members.connected(one, 1)
    members.receive(one.name, message(one, { kind: 'sync', answer: false }), 1)
  }
  // The gossip about their joins has already been sent.
  for (let i = 0; i < 30; i++) members.receive('a', message(a, { kind: 'probe', sequence: i }), 1)
  return members
}

type Body = { kind: MembershipMessage['kind'] } & Record<string, unknown>

function message(from: typeof a, body: Body, rumours: Rumour[] = [], incarnation = 0): MembershipMessage {
  return { ...body, life: from.life, incarnation, view: '', rumours } as MembershipMessage
}

function hear(members: MembershipState, rumour: Rumour, now = 2): MembershipEffects {
  return members.receive('a', message(a, { kind: 'gossip' }, [rumour]), now)
}

/** Disconnects the member, and lets another member report it as failed. */
function fail(members: MembershipState, { name, address, life }: typeof a): MembershipEffects {
  members.connectionLost(name, 2)
  return hear(members, { name, address, life, incarnation: 0, state: 'failed', by: 'a' })
}

/** Returns the rumour about `name` that a step sends to `to`. */
function rumourSentOf(step: MembershipEffects | undefined, name: string, to: string): Rumour | undefined {
  return step?.send
    .filter((one) => one.to === to)
    .flatMap((one) => one.message.rumours ?? [])
    .find((one) => one.name === name)
}
