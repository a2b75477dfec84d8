import { expect } from 'chai'
import { codeOf } from '../../../../src/base/errors.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import type { Address } from '../../../../src/base/net/address.ts'
import { HelloRefused, NothingListens, PeerUnreachable } from '../../../../src/cluster/errors.ts'
import { dialOwner, NodeRegistrar } from '../../../../src/cluster/membership/node-registrar.ts'
import type { NodeIdentity, RegisteredNode, Registry } from '../../../../src/cluster/membership/registry.ts'
import type { Peer } from '../../../../src/cluster/transport/transport.ts'
import { DatastoreAway } from '../../../../src/datastore/postgres/errors.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const name = `here_10.0.0.1:7946_${'1'.repeat(32)}`
const node: NodeIdentity = {
  name,
  address: '10.0.0.1:7946',
  version: '0.1.0',
  ttlSeconds: 60,
  refusesAfterMs: null,
}
const row: RegisteredNode = {
  name,
  address: '10.0.0.9:7946',
  status: 'alive',
  life: 7,
  applied: 7,
  silentMs: 1,
  expired: false,
  refusesAfterMs: null,
  forced: false,
  version: '0.7.0',
  ttlSeconds: 60,
  lastSeenAt: 0,
} as const

describe('the node registrar', () => {
  const make = (rows: RegisteredNode[], dial: () => Promise<Peer> = unexpected) => {
    const acts: string[] = []
    const table = new Map(rows.map((one) => [one.name, one]))
    const clock = new ManualClock()
    /** The next registrations whose replies are lost. */
    const lost: Error[] = []
    const registry = {
      rows: async () => [...table.values()],
      async register(identity: NodeIdentity, replaced: number | undefined) {
        if (table.get(identity.name)?.life !== replaced) return undefined
        acts.push(`register ${identity.name === name ? 'as before' : identity.name} over ${replaced}`)
        table.set(identity.name, { ...row, name: identity.name, life: 20 + acts.length })
        const error = lost.shift()
        if (error) throw error
        return 20 + acts.length
      },
      async forceLeave(wanted: string) {
        acts.push(`force-leave ${wanted === name}`)
        return true
      },
    } as unknown as Registry
    const transport = {
      introduce: () => {},
      dial: (address: Address) => {
        acts.push(`dial ${address.host}`)
        return dial()
      },
    }
    let names = 0
    const rename = async () => `another-${++names}`
    const ownerRuns = (identity: NodeIdentity, its: RegisteredNode) => dialOwner(transport, identity, its)
    const registration = new NodeRegistrar({ registry, ownerRuns, rename, clock, logger: silentLogger })
    return { acts, clock, lost, registration, table }
  }
  const failing = (error: Error) => () => Promise.reject(error)

  it('takes a name that is free, or whose node left or expired, without a dial', async () => {
    for (const before of [[], [{ ...row, status: 'left' as const }], [{ ...row, expired: true }]]) {
      const { acts, registration } = make(before)
      await registration.register(node)
      expect(acts).to.deep.equal([`register as before over ${before[0]?.life}`])
    }
  })

  it('does not take over a name while it cannot check whether the owner runs', async () => {
    const away = new DatastoreAway(undefined)
    const { acts, registration } = make([{ ...row, refusesAfterMs: 1000 }], failing(away))
    expect(await registration.register(node).catch((error) => error)).to.equal(away)
    expect(acts).to.deep.equal(['dial 10.0.0.9'])
  })

  it('rejects a name if another process responds under that name, and reports its address', async () => {
    const refused = new HelloRefused('10.0.0.9:7946', 'them', { reason: 'name-conflict', message: '' })
    const { acts, registration } = make([row], failing(refused))
    const error = await registration.register(node).catch((thrown) => thrown)
    expect(codeOf(error)).to.equal('name-taken')
    expect(error.message).to.include('10.0.0.9:7946')
    expect(acts).to.deep.equal(['dial 10.0.0.9'])
  })

  it('takes the name of a killed node if its port refuses connections, or now belongs to this node', async () => {
    const self = new HelloRefused('10.0.0.9:7946', 'them', { reason: 'self', message: '' })
    for (const error of [new NothingListens('10.0.0.9:7946'), self]) {
      const { acts, registration } = make([row], failing(error))
      await registration.register(node)
      expect(acts).to.deep.equal(['dial 10.0.0.9', 'register as before over 7'])
    }
  })

  it('force-removes an unresponsive node that may still serve, and waits until it has stopped', async () => {
    const silent = failing(new PeerUnreachable('10.0.0.9:7946', undefined))
    const { acts, clock, registration } = make([{ ...row, refusesAfterMs: 500 }], silent)
    const begun = registration.register(node)
    await settled()
    clock.advance(499)
    await settled()
    expect(acts).to.deep.equal(['dial 10.0.0.9', 'force-leave true'])
    clock.advance(1)
    await begun
    expect(acts.at(-1)).to.equal('register as before over 7')
  })

  it('waits for a node that was just force-removed', async () => {
    const silent = failing(new PeerUnreachable('10.0.0.9:7946', undefined))
    const forced = { ...row, status: 'left' as const, forced: true, refusesAfterMs: 500 }
    const { acts, clock, registration } = make([forced], silent)
    const begun = registration.register(node)
    await settled()
    clock.advance(499)
    await settled()
    expect(acts).to.deep.equal(['dial 10.0.0.9', 'force-leave true'])
    clock.advance(1)
    await begun
    expect(acts.at(-1)).to.equal('register as before over 7')
  })

  it('tries again if another node registered first', async () => {
    const { acts, registration, table } = make(
      [row],
      failing(new HelloRefused('', 'them', { reason: 'self', message: '' })),
    )
    const begun = registration.register(node)
    table.set(name, { ...row, life: 8 })
    await begun
    expect(acts.at(-1)).to.equal('register as before over 8')
  })

  it('rejects a loopback address if a node runs on another machine, with a hint', async () => {
    const own = { ...node, name: `here_127.0.0.1:7946_${'1'.repeat(32)}`, address: '127.0.0.1:7946' }
    const beside = { ...row, name: `here_127.0.0.1:7947_${'2'.repeat(32)}` }
    const elsewhere = { ...row, name: `there_127.0.0.1:7946_${'2'.repeat(32)}` }
    await make([beside]).registration.register(own)
    await make([{ ...elsewhere, status: 'left' }]).registration.register(own)
    const error = await make([elsewhere])
      .registration.register(own)
      .catch((thrown) => thrown)
    expect(codeOf(error)).to.equal('loopback-advertised')
    expect(error.hint).to.include('cluster.advertise')
    await make([elsewhere]).registration.register(node)
  })

  it('accepts a loopback address if the only remote row is its own previous name, and leaves that row alone', async () => {
    const own = { ...node, name: `here_127.0.0.1:7946_${'1'.repeat(32)}`, address: '127.0.0.1:7946' }
    const former = { ...row, name: `there_127.0.0.1:7946_${'2'.repeat(16)}${'1'.repeat(16)}` }
    const { acts, registration } = make([former])
    await registration.register(own)
    expect(acts).to.deep.equal([`register ${own.name} over undefined`])
  })

  it('reuses the same new name when it repeats a registration whose outcome is unknown', async () => {
    const { acts, lost, registration } = make([row])
    lost.push(new Error('answer lost'))
    const claim = { identity: node, life: 3 }
    await registration.renew(claim, 'taken').catch(() => undefined)
    const { registration: renewed } = await registration.renew(claim, 'taken')
    expect(renewed.identity.name).to.equal('another-1')
    expect(acts).to.deep.equal(['register another-1 over undefined', 'register another-1 over 21'])
    expect((await registration.renew(renewed, 'taken')).registration.identity.name).to.equal('another-2')
  })

  it('keeps its name only if the existing row has its own address and no later generation', async () => {
    const renew = (found: RegisteredNode) =>
      make([found]).registration.renew({ identity: node, life: 9 }, 'taken')
    const own = { ...row, address: node.address }
    expect(await renew(own)).to.nested.include({ why: 'other-history', 'registration.identity.name': name })
    // Another node has written the lost row back.
    expect(await renew({ ...own, life: 9 })).to.nested.include({ 'registration.identity.name': name })
    for (const other of [row, { ...own, life: 10 }])
      expect(await renew(other)).to.nested.include({
        why: 'taken',
        'registration.identity.name': 'another-1',
      })
  })
})

function unexpected(): Promise<Peer> {
  return Promise.reject(new Error('nobody was to be dialled'))
}

/** Waits until all pending callbacks have run. */
function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
