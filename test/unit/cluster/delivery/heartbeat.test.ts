import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { Heartbeat } from '../../../../src/cluster/delivery/heartbeat.ts'
import type { RegistrationTracker } from '../../../../src/cluster/membership/registration-tracker.ts'
import type {
  ActiveRegistration,
  NodeIdentity,
  RegistrationState,
  Registry,
} from '../../../../src/cluster/membership/registry.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const identity: NodeIdentity = {
  name: 'a',
  address: '10.0.0.1:7946',
  version: '0.1.0',
  ttlSeconds: 60,
  refusesAfterMs: null,
}
const head = { position: 9, digest: 'd' }

describe('the heartbeat', () => {
  const make = (
    holdings: RegistrationState[],
    {
      restores = true,
      renewals = 1,
      renewing = undefined as undefined | (() => Promise<void>),
      applied = (): number => 9,
      fate = (_: ActiveRegistration, _since: number): ReturnType<RegistrationTracker['outcome']> => 'stands',
    } = {},
  ) => {
    const clock = new ManualClock()
    const acts: string[] = []
    const leases: (number | undefined)[] = []
    const registry = {
      async heartbeat(name: string, life: number, applied: number) {
        acts.push(`beat ${name} ${life} ${applied}`)
        return { head, state: holdings.shift() ?? 'held', now: 1_000_000, credentials: null, instance: '' }
      },
      async restore(_: NodeIdentity, life: number) {
        acts.push(`restore ${life}`)
        return restores
      },
    } as Partial<Registry> as Registry
    let left = renewals
    const heartbeat = new Heartbeat(
      {
        registry,
        log: {
          async head() {
            acts.push('read')
            return head
          },
        },
        applied,
        outcome: fate,
        clock,
        logger: silentLogger,
        async renew(claim, why) {
          acts.push(`renew ${why}`)
          if (left-- <= 0) throw new Error('away')
          await renewing?.()
          return { ...claim, life: claim.life + 1 }
        },
        onUncounted: async () => void acts.push('uncounted'),
        setLease: (until) => void leases.push(until?.monotonic),
        onResult: () => {},
      },
      { identity, life: 5 },
    )
    return { clock, acts, leases, heartbeat }
  }

  it('writes every ten seconds, and only reads in between', async () => {
    const { clock, acts, heartbeat } = make([])
    for (let second = 0; second < 12; second++) {
      expect(await heartbeat.head()).to.equal(head)
      clock.advance(1000)
    }
    expect(acts.filter((act) => act === 'beat a 5 9')).to.have.length(2)
    expect(acts.filter((act) => act === 'read')).to.have.length(10)
  })

  it('writes with the next read after writeSoon', async () => {
    const { acts, heartbeat } = make([])
    await heartbeat.head()
    heartbeat.writeSoon()
    await heartbeat.head()
    expect(acts).to.deep.equal(['beat a 5 9', 'beat a 5 9'])
  })

  it('restores a deleted row with the same generation', async () => {
    const { acts, heartbeat } = make(['gone'])
    await heartbeat.head()
    expect(acts).to.deep.equal(['beat a 5 9', 'restore 5'])
    expect(heartbeat.registration.life).to.equal(5)
  })

  it('registers again after a forced leave, or if another node has the name', async () => {
    for (const why of ['forced-out', 'taken'] as const) {
      const { acts, heartbeat } = make([why])
      await heartbeat.head()
      expect(acts).to.deep.equal(['beat a 5 9', `renew ${why}`])
      expect(heartbeat.registration.life).to.equal(6)
    }
    const { acts, heartbeat } = make(['gone'], { restores: false })
    await heartbeat.head()
    expect(acts).to.include('renew taken')
  })

  it('restores no generation that had ended before its row was deleted, or that may have ended', async () => {
    for (const fate of ['forced-out', 'taken', 'unknown'] as const) {
      const since: number[] = []
      const asked = ({ life }: ActiveRegistration, from: number) => {
        since.push(life, from)
        return fate
      }
      const { acts, heartbeat } = make(['held', 'gone'], { fate: asked })
      await heartbeat.head()
      heartbeat.writeSoon()
      await heartbeat.head()
      expect(acts.at(-1)).to.equal(`renew ${fate === 'unknown' ? 'forced-out' : fate}`)
      expect(since, 'as of the last time that it stood').to.deep.equal([5, 9])
    }
  })

  it('restores the row only after applying the log up to its deletion', async () => {
    let position = 8
    const { acts, heartbeat } = make(['gone', 'gone'], { applied: () => position })
    await heartbeat.head()
    expect(acts).to.deep.equal(['beat a 5 8'])
    position = 9
    await heartbeat.head()
    expect(acts.slice(1)).to.deep.equal(['beat a 5 9', 'restore 5'])
  })

  it('registers again if its row is deleted and it does not catch up', async () => {
    const { clock, acts, heartbeat } = make(['gone', 'gone', 'gone'], { applied: () => 8 })
    for (let second = 0; second < 3; second++) {
      await heartbeat.head()
      clock.advance(1000)
    }
    expect(acts).to.deep.equal(['beat a 5 8', 'beat a 5 8', 'beat a 5 8', 'renew forced-out'])
  })

  it('reports a failed registration only if no row registers the node any more', async () => {
    for (const state of ['held', 'gone', 'forced-out', 'taken'] as const) {
      const { acts, heartbeat } = make([state], { renewals: 0 })
      heartbeat.forceRenewal()
      await heartbeat.head()
      expect(acts.includes('uncounted'), state).to.equal(state !== 'held')
    }
  })

  it('registers again after a failed attempt to do so', async () => {
    const { acts, heartbeat } = make(['forced-out', 'forced-out'], { renewals: 0 })
    for (let n = 0; n < 2; n++) await heartbeat.head().catch(() => undefined)
    expect(acts.filter((act) => act.startsWith('beat'))).to.have.length(2)
    expect(heartbeat.registration.life).to.equal(5)
  })

  it('has no generation between the end of one registration and the next', async () => {
    const { heartbeat } = make(['held', 'held'])
    await heartbeat.head()
    expect(heartbeat.life).to.equal(5)
    heartbeat.forceRenewal()
    expect(heartbeat.life).to.equal(0)
    await heartbeat.head()
    expect(heartbeat.life).to.equal(6)
  })

  it('does not restore a generation beyond the end of the log', async () => {
    const { acts, heartbeat } = make(['gone'])
    head.position = 4
    try {
      await heartbeat.head()
    } finally {
      head.position = 9
    }
    expect(acts).to.deep.equal(['beat a 5 9', 'renew other-history'])
  })

  it('extends the lease from the time when the write was sent', async () => {
    const { clock, leases, heartbeat } = make(['held', 'gone', 'forced-out'])
    for (let n = 0; n < 3; n++) {
      await heartbeat.head()
      clock.advance(10_000)
    }
    expect(leases).to.deep.equal([60_000, undefined, 70_000, undefined, 80_000])
    heartbeat.forceRenewal()
    expect(leases).to.have.length(6)
    expect(leases.at(-1)).to.equal(undefined)
  })

  it('stops after the running heartbeat, without registering again', async () => {
    const registered = Promise.withResolvers<void>()
    const { acts, heartbeat } = make(['forced-out'], { renewing: () => registered.promise })
    const beating = heartbeat.head()
    await settled()
    expect(acts).to.include('renew forced-out')
    let isStopped = false
    const stopped = heartbeat.stop().then(() => {
      isStopped = true
    })
    await settled()
    expect(isStopped).to.equal(false)
    registered.resolve()
    await Promise.all([beating, stopped])
    expect(heartbeat.registration.life).to.equal(6)
    heartbeat.writeSoon()
    await heartbeat.head()
    expect(acts.at(-1)).to.equal('read')
  })

  it('takes no lease from a registration during which the next one has become due', async () => {
    const reloads = [() => heartbeat.forceRenewal('other-history')]
    const renewing = async () => reloads.pop()?.()
    const { leases, heartbeat } = make(['forced-out'], { renewals: 2, renewing })
    await heartbeat.head()
    expect([heartbeat.life, leases.at(-1)]).to.deep.equal([0, undefined])
    await heartbeat.head()
    expect(heartbeat.life).to.equal(7)
    expect(leases.at(-1)).to.be.a('number')
  })
})

/** Waits until all pending callbacks have run. */
function settled(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve))
}
