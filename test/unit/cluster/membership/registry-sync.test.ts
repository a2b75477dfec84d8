import { expect } from 'chai'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import type { MemberStatus } from '../../../../src/cluster/membership/member.ts'
import type { NodeIdentity, RegisteredNode } from '../../../../src/cluster/membership/registry.ts'
import { RegistrySync } from '../../../../src/cluster/membership/registry-sync.ts'
import { ManualClock } from '../../../support/base/manual-clock.ts'

const self: NodeIdentity = {
  name: `here_127.0.0.1:7946_${'1'.repeat(32)}`,
  address: '127.0.0.1:7946',
  version: '0.1.0',
  ttlSeconds: 60,
  refusesAfterMs: null,
}
const row = (host: string, expired: boolean): RegisteredNode => ({
  name: `${host}_10.0.0.2:7946_${'2'.repeat(32)}`,
  address: '10.0.0.2:7946',
  status: 'alive',
  life: 1,
  applied: 1,
  silentMs: 1,
  expired,
  refusesAfterMs: null,
  forced: false,
  version: '0.7.0',
  ttlSeconds: 60,
  lastSeenAt: 0,
})

describe('the registry sync', () => {
  const make = (rows: RegisteredNode[], statuses: Record<string, MemberStatus> = {}) => {
    const clock = new ManualClock()
    const departed = new Map<string, { life: number; sinceMs: number }>()
    const seen = {
      left: [] as string[],
      removed: [] as string[],
      reconciled: [] as number[],
      errors: 0,
      isUnreachable: false,
    }
    const rounds = new RegistrySync({
      registry: {
        leave: async (name) => void seen.left.push(name),
        async removeExpired(names) {
          seen.removed.push(...names)
        },
      },
      async read() {
        if (seen.isUnreachable) throw new Error('away')
        return { rows, asOf: 9, requestedAtMs: clock.monotonic() }
      },
      self: () => self,
      statusOf: (name) => statuses[name],
      findDeparted: (name) => departed.get(name),
      reconcile: (_, asOf) => void seen.reconciled.push(asOf),
      clock,
      logger: {
        ...silentLogger,
        error: () => {
          seen.errors++
        },
      },
    })
    return { clock, seen, rounds, departed }
  }

  it('deletes expired rows of nodes that are not running', async () => {
    const [gone, silent, there] = [row('a', true), row('b', true), row('c', false)]
    const { clock, seen, rounds } = make([gone, silent, there], {
      [gone.name]: 'failed',
      [silent.name]: 'alive',
    })
    await rounds.syncOnce()
    clock.advance(60_000)
    await rounds.syncOnce()
    expect(seen.removed).to.deep.equal([gone.name])
    expect(seen.reconciled).to.deep.equal([9, 9])
  })

  it('confirms that a node has disappeared once its row was expired in every read for long enough', async () => {
    const [gone, back, silent] = [row('a', true), row('b', true), row('c', true)]
    const rows = [gone, back, silent]
    const { clock, seen, rounds } = make(rows, { [silent.name]: 'alive' })
    const told = () => rows.filter((one) => rounds.isConfirmedExpired(one)).map(({ name }) => name[0])
    await rounds.syncOnce()
    clock.advance(29_999)
    rows[1] = row('b', false)
    await rounds.syncOnce()
    rows[1] = back
    await rounds.syncOnce()
    expect(told()).to.deep.equal([])
    clock.advance(1)
    expect(told()).to.deep.equal(['a'])
    expect(rounds.isConfirmedExpired({ ...gone, life: 2 })).to.equal(false)
    // Nobody could write while the datastore was unreachable.
    seen.isUnreachable = true
    await rounds.syncOnce()
    seen.isUnreachable = false
    await rounds.syncOnce()
    clock.advance(29_999)
    expect(told()).to.deep.equal([])
    clock.advance(1)
    expect(told()).to.deep.equal(['a', 'b'])
  })

  it('deletes no row until the datastore has been continuously reachable for the TTL of rows', async () => {
    const { clock, seen, rounds } = make([row('a', true)])
    await rounds.syncOnce()
    clock.advance(59_999)
    await rounds.syncOnce()
    seen.isUnreachable = true
    await rounds.syncOnce()
    seen.isUnreachable = false
    clock.advance(30_000)
    await rounds.syncOnce()
    clock.advance(59_999)
    await rounds.syncOnce()
    expect(seen.removed).to.deep.equal([])
    clock.advance(1)
    await rounds.syncOnce()
    expect(seen.removed).to.have.length(1)
  })

  it('reports once that nodes on other machines cannot reach this one', async () => {
    const rows = [row('here', false)]
    const { seen, rounds } = make(rows)
    await rounds.syncOnce()
    expect(seen.errors).to.equal(0)
    rows.push(row('there', false))
    await rounds.syncOnce()
    await rounds.syncOnce()
    expect(seen.errors).to.equal(1)
  })

  it('records an announced leave only for the generation that left, if it has written no heartbeat since', async () => {
    const silent = (host: string) => ({ ...row(host, false), silentMs: 6000 })
    const [gone, newer, reborn, paused] = [
      silent('a'),
      { ...silent('b'), life: 2 },
      row('c', false),
      silent('d'),
    ]
    const { clock, seen, rounds, departed } = make([gone, newer, reborn, paused])
    for (const { name } of [gone, newer, reborn]) departed.set(name, { life: 1, sinceMs: clock.monotonic() })
    clock.advance(5000)
    await rounds.syncOnce()
    expect(seen.left).to.deep.equal([gone.name])
  })
})
