import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { systemRandom } from '../../../../src/base/random.ts'
import { Membership } from '../../../../src/cluster/membership/membership.ts'
import type { MembershipMessage } from '../../../../src/cluster/membership/message.ts'
import { profiles } from '../../../../src/cluster/membership/profile.ts'
import type { Peer, Transport } from '../../../../src/cluster/transport/transport.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const address = { host: '10.0.0.2', port: 7946 }
const self = (life: number) => ({ name: 'self', address: '10.0.0.1:7946', life })

describe('membership', () => {
  /** Returns a member that is connected to `other`, and the messages that it sends to it. */
  const make = () => {
    const clock = new ManualClock()
    const dialTimeoutsMs: number[] = []
    const dial = (_address: unknown, timeoutMs: number) => new Promise(() => dialTimeoutsMs.push(timeoutMs))
    const transport = { introduce() {}, dial } as unknown as Transport
    const membership = new Membership({
      transport,
      profile: profiles.lan,
      clock,
      random: systemRandom,
      logger: silentLogger,
      progress: () => undefined,
      onProgress: () => {},
      onFenced: () => {},
      onReturned: () => {},
    })
    const said: MembershipMessage[] = []
    const closings: string[] = []
    const other = {
      name: 'other',
      life: 2,
      address,
      closed: new Promise(() => {}),
      notify: (_method: string, message: MembershipMessage) => said.push(message) > 0,
      close: (reason: string) => closings.push(reason),
    } as unknown as Peer
    const hear = (body: object) => membership.receive(other, { life: 2, incarnation: 0, view: '', ...body })
    membership.enter(self(1))
    membership.onConnected(other)
    hear({ kind: 'sync', answer: false })
    return { membership, clock, said, hear, closings, dialTimeoutsMs }
  }

  it('probes once per interval, however many messages come between, and not after its stop', () => {
    const { membership, clock, said, hear } = make()
    const probes = () => said.filter((message) => message.kind === 'probe')
    while (probes().length === 0) clock.advance(1)
    for (let ms = 0; ms < 4 * profiles.lan.probeIntervalMs; ms += 10) {
      hear({ kind: 'ack', sequence: probes().at(-1)?.sequence })
      clock.advance(10)
    }
    expect(probes().length).to.equal(5)
    membership.stop('paused')
    expect(clock.pending).to.equal(0)
  })

  it('measures the round trips of its probes only', () => {
    const { membership, clock, said, hear } = make()
    const probe = () => said.find((message) => message.kind === 'probe')
    while (!probe()) clock.advance(1)
    clock.advance(7)
    hear({ kind: 'gossip' })
    hear({ kind: 'ack', sequence: 12_345 })
    expect(membership.roundTrips.count).to.equal(0)
    hear({ kind: 'ack', sequence: probe()?.sequence })
    expect(membership.roundTrips.count).to.equal(1)
    expect(membership.roundTrips.sum).to.be.within(7, 8)
  })

  it('keeps its counters across new registrations, new names and its stop', () => {
    const { membership } = make()
    const syncs = membership.counters.get('syncs')
    expect(syncs).to.be.greaterThan(0)
    membership.enter(self(9))
    expect(membership.counters.get('syncs')).to.equal(syncs)
    membership.enter({ ...self(10), name: 'renamed' })
    membership.stop()
    expect(membership.counters.get('syncs')).to.equal(syncs)
  })

  it('waits longer for a dial after other members have found it slow', () => {
    const { membership, hear, dialTimeoutsMs } = make()
    const register = (name: string) =>
      membership.reconcile([{ ...self(1), name, status: 'alive', expired: false, silentMs: 0 }], 0)
    register('first')
    hear({ kind: 'gossip', rumours: [{ ...self(1), incarnation: 0, state: 'suspect', by: 'other' }] })
    register('second')
    expect(dialTimeoutsMs).to.deep.equal([3000, 6000])
  })

  it('closes the connection of a member that has failed', () => {
    const { membership, clock, closings } = make()
    while (membership.statusOf('other') === 'alive') clock.advance(50)
    expect(closings).to.deep.equal(['lost'])
  })

  it('distinguishes an announced leave from one that it inferred from silence', () => {
    const [silent, announcing] = [make(), make()]
    for (const { hear } of [silent, announcing]) hear({ kind: 'gossip', incarnation: 1, leaving: true })
    while (silent.membership.statusOf('other') !== 'left') silent.clock.advance(50)
    expect(silent.membership.findDeparted('other')).to.equal(undefined)
    const left = {
      name: 'other',
      address: '10.0.0.2:7946',
      life: 2,
      incarnation: 2,
      state: 'left',
      by: 'other',
    }
    announcing.hear({ kind: 'gossip', incarnation: 2, leaving: true, rumours: [left] })
    expect(announcing.membership.findDeparted('other')).to.include({ life: 2 })
  })
})
