import { expect } from 'chai'
import { CleanupStack } from '../../../../src/base/cleanup-stack.ts'
import { codeOf } from '../../../../src/base/errors.ts'
import { silentLogger } from '../../../../src/base/logs/logger.ts'
import {
  DatastoreAway,
  DatastoreError,
  MigrationFailed,
  NoFreeConnection,
} from '../../../../src/datastore/postgres/errors.ts'
import { Startup, type StartupDeps } from '../../../../src/node/agent/startup.ts'

describe('Startup', () => {
  const refused = (sqlState: string) => new DatastoreError('the datastore refused', undefined, sqlState)
  const migration = (cause: unknown) => new MigrationFailed('migrating core failed', { cause })

  /**
   * Starts a node without a copy whose `step` fails once. Returns the codes of the errors for which it has
   * waited.
   */
  async function start(step: 'prepare' | 'register', error: unknown): Promise<unknown[]> {
    const failures = [error]
    const failAt = (name: typeof step) => async () => {
      if (name === step && failures.length > 0) throw failures.pop()
    }
    const startup = new Startup({
      cluster: { registration: { start: failAt('register') } },
      follower: { start: async () => {} },
      pull: { start() {}, stop() {} },
      clock: { sleep: async () => {}, after: () => ({ cancel() {} }) },
      logger: silentLogger,
    } as unknown as StartupDeps)
    const waits: unknown[] = []
    await startup.run(new CleanupStack(), {
      prepare: failAt('prepare'),
      onWaiting: (delay) => void waits.push(codeOf(delay.error)),
    })
    return waits
  }

  for (const [what, error] of Object.entries({
    'no free connection': new NoFreeConnection('timed out waiting for a free database connection'),
    'a statement timeout': refused('57014'),
    'a transaction that was idle for too long': refused('25P03'),
    'an error that the code does not know': refused('Z0001'),
    'a server without memory': refused('53200'),
    'a migration that has lost its connection': migration(new DatastoreAway(new Error('reset'))),
  })) {
    it(`waits after ${what}, as if Postgres were unreachable`, async () => {
      expect(await start('prepare', error)).to.deep.equal(['datastore-away'])
      expect(await start('register', error)).to.deep.equal(['datastore-away'])
    })
  }

  it('gives up after an error that a retry would not fix', async () => {
    for (const error of [
      new TypeError('a mistake of the node'),
      migration(refused('23505')),
      migration(refused('57014')),
    ])
      expect(await start('prepare', error).catch((thrown) => thrown)).to.equal(error)
  })
})
