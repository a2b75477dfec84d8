import { expect } from 'chai'
import { TroopError } from '../../../../src/base/errors.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import { PeerLog, type PeerLogDeps } from '../../../../src/cluster/delivery/peer-log.ts'
import { RecentTransactions } from '../../../../src/cluster/delivery/recent-transactions.ts'
import { transactionsOf } from '../../../../src/event-log/event.ts'
import { MemoryLog } from '../../../support/event-log/log.ts'

describe('the event log as read from other nodes', () => {
  /** A log in the datastore, one node that has applied all of it, and another that has not. */
  const make = (parts: Partial<PeerLogDeps> = {}) => {
    const log = new MemoryLog()
    for (const body of ['a', 'b', 'c']) log.append(body, body)
    const recent = new RecentTransactions()
    for (const transaction of transactionsOf(log.events.slice(1))) recent.add(transaction)
    const asked: unknown[] = []
    const common = {
      log,
      isUnreachable: () => false,
      peersAhead: () => [],
      recent,
      digestAt: (position: number) => log.events[position]?.digest,
      applied: () => log.at(6),
      logger: silentLogger,
    }
    const other = new PeerLog(common)
    const target = {
      life: 1,
      async call(_: string, params: unknown) {
        asked.push(params)
        return JSON.parse(JSON.stringify(other.handleFetch(params)))
      },
    }
    return { log, asked, target, own: new PeerLog({ ...common, peersAhead: () => [target], ...parts }) }
  }
  const goAway = (log: MemoryLog) => {
    log.delay = () => {
      throw new TroopError('datastore-away', 'away')
    }
  }

  it('is not read while the datastore is reachable', async () => {
    const { log, asked, own } = make()
    expect(await own.read(log.at(2))).to.deep.include({ kind: 'events', more: false })
    expect(asked).to.deep.equal([])
  })

  it('is read if the datastore is unreachable', async () => {
    const { log, own } = make()
    goAway(log)
    const page = await own.read(log.at(2))
    expect(page).to.deep.equal({ kind: 'events', events: log.events.slice(3), more: false, path: 'peer' })
  })

  it('is read first if the datastore is known to be unreachable', async () => {
    const { log, own } = make({ isUnreachable: () => true })
    goAway(log)
    expect(await own.read(log.at(2))).to.deep.include({ path: 'peer' })
    expect(log.reads).to.equal(0)
  })

  it('is rejected if it has another history or wrong digests', async () => {
    const { log, target, own } = make()
    goAway(log)
    const there = log.at(2)
    const broken = [
      async () => ({ events: log.events.slice(4), applied: 6 }),
      async () => ({ events: [{ ...log.events[3], body: 'x' }], applied: 6 }),
      async () => ({ events: 'nonsense' }),
      async () => {
        throw new Error('gone')
      },
    ]
    for (const call of broken) {
      target.call = call
      const error = await own.read(there).catch((thrown) => thrown)
      expect(error).to.include({ code: 'datastore-away' })
    }
  })

  it('returns no events to a node of another history', () => {
    const { own, log } = make()
    expect(own.handleFetch({ position: 2, digest: 'f'.repeat(64) })).to.deep.equal({ events: [], applied: 6 })
    expect(own.handleFetch(log.at(2)).events).to.have.length(4)
  })
})
