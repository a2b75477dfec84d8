import { expect } from 'chai'
import { silentLogger } from '../../../src/base/logs/logger.ts'
import { DatastoreAway, LoginRefused } from '../../../src/datastore/postgres/errors.ts'
import { HeadPoller, type HeadPollerDeps } from '../../../src/event-log/head-poller.ts'
import { ManualClock } from '../../support/base/manual-clock.ts'

describe('HeadPoller', () => {
  it('warns once of an outage, and once more if its cause becomes a rejected login', () => {
    const warned: unknown[] = []
    const warn = (_sentence: string, { error }: { error: unknown }) => warned.push(error)
    const logger = Object.assign(Object.create(silentLogger), { warn })
    const poller = new HeadPoller({ clock: new ManualClock(), logger } as unknown as HeadPollerDeps)
    const reset = new DatastoreAway(new Error('read ECONNRESET'))
    const refusal = new LoginRefused(new Error('password authentication failed'))
    poller.markReachable()
    for (const error of [reset, reset, refusal, refusal]) poller.markUnreachable(error)
    expect(warned).to.deep.equal([reset, refusal])
  })
})
