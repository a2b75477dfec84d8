import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import type { Receipt } from '../../../../src/catalog/local-copy/receipt.ts'
import { sponsoredGeneration } from '../../../../src/cluster/membership/registry.ts'
import { DatastoreAway } from '../../../../src/datastore/postgres/errors.ts'
import type { SponsorTerms } from '../../../../src/hybrid/sponsoring.ts'
import { SponsoredStart, type SponsoredStartDeps } from '../../../../src/node/agent/sponsored-start.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const stampAt = (position: number) => ({ position, digest: `digest ${position}` })
const circumstances = { 'the version': '1' }
const credentials = { id: 'cluster', secret: '' }
const newRegistration = { name: 'new', address: 'host:1', life: sponsoredGeneration, credentials, peers: [] }
const ownReceipt: Receipt = {
  copyId: 'own',
  stamp: stampAt(8),
  seenAt: 500,
  registration: { ...newRegistration, name: 'old', life: 3 },
  writtenAt: 0,
  leaseEndsAt: null,
  circumstances,
}

describe('a data plane that seeks a control plane to vouch for it (a sponsor)', () => {
  function dataPlane() {
    const clock = new ManualClock()
    const calls: unknown[][] = []
    const offer = {
      name: 'control',
      cluster: 'cluster',
      stamp: stampAt(10),
      isSameHistory: true,
      leaseMs: 30_000,
    }
    const sponsor = {
      offer: async (terms: SponsorTerms): Promise<unknown> => {
        calls.push(['offer', terms])
        return offer
      },
      accept: async (_terms: unknown, { name }: { name: string }, copied: unknown): Promise<unknown> => {
        calls.push(['accept', name, copied])
        clock.advance(1000)
        return offer
      },
      eventsAfter: async () => ({ events: [{}] }),
      tryAnother: () => calls.push(['try another']),
    }
    const copy = { id: 'copied', stamp: stampAt(9), adopt: async () => calls.push(['adopt']) }
    const transfer = { isPaused: false, run: async () => copy }
    const start = new SponsoredStart({
      sponsor,
      transfer,
      mode: 'counted',
      circumstances: () => circumstances,
      newIdentity: async () => ({ name: 'new', address: 'host:1', ttlSeconds: 60 }),
      clock,
      logger: silentLogger,
    } as unknown as SponsoredStartDeps)
    return { start, sponsor, transfer, offer, calls, clock }
  }

  it('reports its previous state, and adopts the downloaded copy before it requests the sponsorship', async () => {
    const { start, calls } = dataPlane()
    expect(await start.withNewCopy(ownReceipt)).to.deep.equal({
      copyId: 'copied',
      stamp: stampAt(10),
      registration: newRegistration,
      writtenAt: 1000,
      leaseEndsAt: 30_000,
      circumstances,
    })
    const held = { cluster: 'cluster', stamp: stampAt(8), isEmpty: false, seenAt: 500 }
    expect(calls).to.deep.equal([
      ['offer', { circumstances, mode: 'counted', held }],
      ['adopt'],
      ['accept', 'new', stampAt(9)],
    ])
    expect(start.sponsorName).to.equal('control')
  })

  for (const [title, leaseMs, leaseEndsAt] of [
    ['has a lease no longer than its own registration would last', 90_000, 60_000],
    ['has no lease if the response took all of it', 1000, null],
  ] as const)
    it(title, async () => {
      const { start, offer } = dataPlane()
      offer.leaseMs = leaseMs
      expect(await start.withNewCopy(undefined)).to.include({ leaseEndsAt })
    })

  it('reports a rejection, and tries another control plane at most every 5 s', async () => {
    const { start, sponsor, transfer, calls, clock } = dataPlane()
    sponsor.offer = async () => 'it is stopping'
    const relinksAfter = async (ms: number) => {
      clock.advance(ms)
      expect(await start.withNewCopy(undefined)).to.include('it is stopping')
      return calls.length
    }
    expect([await relinksAfter(1), await relinksAfter(4999), await relinksAfter(1)]).to.deep.equal([1, 1, 2])
    transfer.isPaused = true
    expect(await relinksAfter(5000)).to.equal(2)
  })

  it('reports no rejection if it has no link', async () => {
    const { start, sponsor, calls } = dataPlane()
    sponsor.offer = () => Promise.reject(new DatastoreAway(undefined))
    expect(await start.withNewCopy(undefined)).to.equal(undefined)
    expect(calls).to.deep.equal([])
  })

  describe('with its own copy', () => {
    it('waits for the position of a sponsor that has the missing events', async () => {
      const { start, calls } = dataPlane()
      expect(await start.withOwnCopy(ownReceipt)).to.deep.include({ copyId: 'own', stamp: stampAt(10) })
      expect(calls.at(-1)).to.deep.equal(['accept', 'new', stampAt(8)])
    })

    it('needs no events from a sponsor at the same position', async () => {
      const { start, sponsor, offer } = dataPlane()
      sponsor.eventsAfter = async () => ({ events: [] })
      offer.stamp = stampAt(8)
      expect(await start.withOwnCopy(ownReceipt)).to.deep.include({ registration: newRegistration })
    })

    for (const lack of ['its history', 'the missing events'])
      it(`keeps its own receipt if the control plane lacks ${lack}`, async () => {
        const { start, sponsor, offer } = dataPlane()
        if (lack === 'its history') offer.isSameHistory = false
        else sponsor.eventsAfter = async () => ({ events: [] })
        expect(await start.withOwnCopy(ownReceipt)).to.equal(ownReceipt)
        expect(start.rejection).to.include('has not caught up')
        expect(start.sponsorName).to.equal(undefined)
      })

    it('drops its old registration once it has a new name, even if it is rejected', async () => {
      const { start, sponsor } = dataPlane()
      sponsor.accept = async () => 'it is stopping'
      expect(await start.withOwnCopy(ownReceipt)).to.deep.equal({
        ...ownReceipt,
        registration: newRegistration,
      })
    })
  })
})
